// Checks asynq, or runs a load for bench/job_queues.py. tests/applications/endpoint.py describes the environment.
package main

import (
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/hibiken/asynq"
)

var queue = strings.TrimSuffix(os.Getenv("KEY_PREFIX"), ":")

func address(portVariable string) asynq.RedisClientOpt {
	return asynq.RedisClientOpt{
		Addr:     net.JoinHostPort(os.Getenv("REDIS_HOST"), os.Getenv(portVariable)),
		Password: os.Getenv("REDIS_PASSWORD"),
		PoolSize: atOnce,
	}
}

func succeed(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	succeed(err)
	return value
}

func main() {
	if os.Args[1] == "asynq" {
		check()
		fmt.Println("passed asynq")
		return
	}
	load := loads[os.Args[1]]
	fmt.Printf("{\"seconds\": %f}\n", load(must(strconv.ParseInt(os.Args[2], 10, 64))).Seconds())
}
