package main

import (
	"log"
	"net"
	"os"
	"time"

	"github.com/redis/rueidis"
)

// No other test uses this database, so the check may flush it. All other options are the defaults.
func connectRueidis() rueidis.Client {
	return must(rueidis.NewClient(rueidis.ClientOption{
		InitAddress: []string{net.JoinHostPort(os.Getenv("REDIS_HOST"), os.Getenv("REDIS_PORT"))},
		Password:    os.Getenv("REDIS_PASSWORD"),
		SelectDB:    41,
	}))
}

func checkRueidis() {
	client, other := connectRueidis(), connectRueidis()
	key := prefix + "cached"
	run := func(command rueidis.Completed) { expect(other.Do(ctx, command).Error(), nil) }
	// An absent key counts as the empty text.
	awaitInCache := func(wanted string) {
		for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
			answer := client.DoCache(ctx, client.B().Get().Key(key).Cache(), time.Hour)
			if value, _ := answer.ToString(); answer.IsCacheHit() && value == wanted {
				return
			}
		}
		log.Panicf("the cache never had %q", wanted)
	}
	awaitInCache("")
	for _, value := range []string{"first", "second"} {
		run(other.B().Set().Key(key).Value(value).Build())
		awaitInCache(value)
	}
	run(other.B().Flushdb().Build())
	awaitInCache("")
	run(other.B().Set().Key(key).Value("brief").ExSeconds(2).Build())
	awaitInCache("brief")
	awaitInCache("")
}
