package main

import (
	"context"
	"crypto/rand"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hibiken/asynq"
)

const atOnce = 50

var loads = map[string]func(count int64) time.Duration{"add": add, "finish": finish}

func add(count int64) time.Duration {
	client := asynq.NewClient(address("REDIS_PORT"))
	succeed(client.Ping())
	var taken atomic.Int64
	var producers sync.WaitGroup
	begun := time.Now()
	for range atOnce {
		producers.Go(func() {
			for taken.Add(1) <= count {
				payload := make([]byte, 200)
				must(rand.Read(payload))
				must(client.Enqueue(asynq.NewTask("job", payload), asynq.Queue(queue)))
			}
		})
	}
	producers.Wait()
	return time.Since(begun)
}

func finish(count int64) time.Duration {
	config := asynq.Config{Concurrency: atOnce, Queues: map[string]int{queue: 1}, LogLevel: asynq.WarnLevel}
	server := asynq.NewServer(address("REDIS_WORKER_PORT"), config)
	var done atomic.Int64
	all := make(chan struct{})
	begun := time.Now()
	succeed(server.Start(asynq.HandlerFunc(func(context.Context, *asynq.Task) error {
		if done.Add(1) == count {
			close(all)
		}
		return nil
	})))
	<-all
	took := time.Since(begun)
	server.Shutdown()
	return took
}
