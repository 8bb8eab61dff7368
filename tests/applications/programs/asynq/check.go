package main

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/hibiken/asynq"
)

func expect[T comparable](got, wanted T) {
	if got != wanted {
		log.Panicf("got %v, wanted %v", got, wanted)
	}
}

func await(what string, condition func() bool) {
	for deadline := time.Now().Add(2 * time.Minute); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			log.Panic("timeout: ", what)
		}
	}
}

func handle(ctx context.Context, task *asynq.Task) error {
	retries, _ := asynq.GetRetryCount(ctx)
	switch {
	case task.Type() == "endless":
		<-ctx.Done()
		return ctx.Err()
	case task.Type() == "broken", task.Type() == "flaky" && retries == 0:
		return errors.New("on purpose")
	}
	_, err := task.ResultWriter().Write(task.Payload())
	return err
}

func startWorker() *asynq.Server {
	server := asynq.NewServer(address("REDIS_WORKER_PORT"), asynq.Config{
		Queues:                   map[string]int{queue: 1},
		TaskCheckInterval:        50 * time.Millisecond,
		DelayedTaskCheckInterval: 100 * time.Millisecond,
		RetryDelayFunc:           func(int, error, *asynq.Task) time.Duration { return 0 },
	})
	succeed(server.Start(asynq.HandlerFunc(handle)))
	return server
}

func check() {
	client, inspector := asynq.NewClient(address("REDIS_PORT")), asynq.NewInspector(address("REDIS_PORT"))
	enqueue := func(kind string, options ...asynq.Option) (*asynq.TaskInfo, error) {
		options = append(options, asynq.Queue(queue), asynq.Retention(time.Hour))
		return client.Enqueue(asynq.NewTask(kind, []byte("Olá")), options...)
	}
	reaches := func(task *asynq.TaskInfo, state asynq.TaskState) *asynq.TaskInfo {
		await(task.Type+" is "+state.String(), func() bool {
			task = must(inspector.GetTaskInfo(queue, task.ID))
			return task.State == state
		})
		return task
	}

	for range 200 {
		must(enqueue("plain"))
	}
	unique := must(enqueue("unique", asynq.Unique(time.Hour)))
	_, refusal := enqueue("unique", asynq.Unique(time.Hour))
	expect(errors.Is(refusal, asynq.ErrDuplicateTask), true)
	expect(must(inspector.GetQueueInfo(queue)).Pending, 201)

	server := startWorker()
	expect(string(reaches(unique, asynq.TaskStateCompleted).Result), "Olá")
	reaches(must(enqueue("later", asynq.ProcessIn(time.Second))), asynq.TaskStateCompleted)
	expect(reaches(must(enqueue("flaky")), asynq.TaskStateCompleted).Retried, 1)
	expect(reaches(must(enqueue("broken", asynq.MaxRetry(1))), asynq.TaskStateArchived).LastErr, "on purpose")

	// A cancellation is a published message. One that comes before the handler has started has no effect.
	endless := reaches(must(enqueue("endless", asynq.MaxRetry(0))), asynq.TaskStateActive)
	await("the cancellation", func() bool {
		succeed(inspector.CancelProcessing(endless.ID))
		return must(inspector.GetTaskInfo(queue, endless.ID)).State == asynq.TaskStateArchived
	})
	server.Shutdown()

	figures := must(inspector.GetQueueInfo(queue))
	expect(figures.Completed, 203)
	expect(figures.Archived, 2)
	expect(figures.MemoryUsage > 0, true)
	succeed(inspector.DeleteQueue(queue, true))
}
