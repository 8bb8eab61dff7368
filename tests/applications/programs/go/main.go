// Runs the check that the argument names. tests/applications/endpoint.py describes the environment.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"reflect"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

var (
	ctx    = context.Background()
	prefix = os.Getenv("KEY_PREFIX")
)

func connect() *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr:     net.JoinHostPort(os.Getenv("REDIS_HOST"), os.Getenv("REDIS_PORT")),
		Password: os.Getenv("REDIS_PASSWORD"),
	})
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func expect[T any](got, wanted T) {
	if !reflect.DeepEqual(got, wanted) {
		log.Panicf("got %v, wanted %v", got, wanted)
	}
}

func checkClient() {
	client, other := connect(), connect()
	text, count := prefix+"text", prefix+"count"
	must(client.Set(ctx, text, "Olá\x00\xff", time.Hour).Result())
	expect(must(client.Get(ctx, text).Result()), "Olá\x00\xff")
	expect(must(client.TTL(ctx, text).Result()) > 50*time.Minute, true)
	expect(client.Get(ctx, prefix+"absent").Err(), error(redis.Nil))
	expect(redis.HasErrorPrefix(client.HGet(ctx, text, "a").Err(), "WRONGTYPE"), true)

	must(client.HSet(ctx, prefix+"hash", "a", "1", "b", "2").Result())
	expect(must(client.HGetAll(ctx, prefix+"hash").Result()), map[string]string{"a": "1", "b": "2"})
	must(client.SAdd(ctx, prefix+"set", "a", "a").Result())
	expect(must(client.SMembers(ctx, prefix+"set").Result()), []string{"a"})

	written := map[string]bool{}
	must(client.Pipelined(ctx, func(pipe redis.Pipeliner) error {
		for i := 0; i < 250; i++ {
			key := fmt.Sprint(prefix, "many:", i)
			written[key] = true
			pipe.Set(ctx, key, i, 0)
		}
		return nil
	}))
	found := map[string]bool{}
	keys := client.Scan(ctx, 0, prefix+"many:*", 20).Iterator()
	for keys.Next(ctx) {
		found[keys.Val()] = true
	}
	expect(must(found, keys.Err()), written)

	increment := func(tx *redis.Tx) error {
		_, err := tx.TxPipelined(ctx, func(pipe redis.Pipeliner) error { return pipe.Incr(ctx, count).Err() })
		return err
	}
	expect(client.Watch(ctx, increment, count), nil)
	disturbed := client.Watch(ctx, func(tx *redis.Tx) error {
		must(other.IncrBy(ctx, count, 10).Result())
		return increment(tx)
	}, count)
	expect(disturbed, error(redis.TxFailedErr))

	script := redis.NewScript("return redis.call('INCRBY', KEYS[1], ARGV[1]) -- " + prefix)
	expect(must(script.Run(ctx, client, []string{count}, 100).Int()), 111)
}

func checkRedsync() {
	mutex := func() *redsync.Mutex {
		locks := redsync.New(goredis.NewPool(connect()))
		// It waits for an answer for a twentieth of the expiry.
		return locks.NewMutex(prefix+"lock", redsync.WithExpiry(10*time.Minute))
	}
	first, second := mutex(), mutex()
	expect(first.Lock(), nil)
	var taken *redsync.ErrTaken
	expect(errors.As(second.TryLock(), &taken), true)
	released, _ := second.Unlock()
	expect(released, false)
	expect(must(first.Extend()), true)
	expect(must(first.Unlock()), true)
	expect(second.TryLock(), nil)
}

func main() {
	map[string]func(){"go-redis": checkClient, "redsync": checkRedsync, "rueidis": checkRueidis}[os.Args[1]]()
	fmt.Println("passed", os.Args[1])
}
