// `go run with_net_http.go URL FOLDER`: see ../test_ordinary_clients.py.
package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"os"
	"time"
)

type Operation struct {
	Op, Key, Value string
	TTL            *int
	IfMatch        *string
	ExpiresAt      time.Time
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func content(answer *http.Response) []byte {
	defer answer.Body.Close()
	body := must(io.ReadAll(answer.Body))
	if answer.StatusCode >= 300 {
		panic(string(body))
	}
	return body
}

func main() {
	root, folder := os.Args[1], os.Args[2]
	expiry := time.Date(2099, 6, 1, 14, 0, 0, 789, time.FixedZone("CEST", 2*3600))
	batch := struct{ Operations []Operation }{[]Operation{
		{Op: "put", Key: folder + "/1", Value: "Olá"},
		{Op: "put", Key: folder + "/2", Value: "Olá", ExpiresAt: expiry},
	}}
	content(must(http.Post(root+"/batch", "application/json", bytes.NewReader(must(json.Marshal(batch))))))
	query := url.Values{"prefix": {folder + "/"}, "after": {""}}
	must(os.Stdout.Write(content(must(http.Get(root + "/store?" + query.Encode())))))
}
