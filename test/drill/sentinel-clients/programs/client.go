// See ../clients.ts for what this program does.
package main

import (
	"errors"
	"fmt"
	"math/rand"
	"os"
	"strings"
	"time"

	"github.com/FZambia/sentinel"
	"github.com/gomodule/redigo/redis"
)

var usesReplicas = os.Args[2] == "replicas"

func dial(address string, timeout time.Duration) (redis.Conn, error) {
	login := redis.DialPassword(os.Getenv("CACHE_PASSWORD"))
	if !usesReplicas {
		return redis.Dial("tcp", address, login)
	}
	return redis.Dial("tcp", address, login, redis.DialConnectTimeout(time.Second), redis.DialReadTimeout(timeout))
}

func addressOf(sentinels *sentinel.Sentinel, isReader bool) (string, error) {
	if isReader {
		replicas, _ := sentinels.Slaves()
		for _, i := range rand.Perm(len(replicas)) {
			if replicas[i].Available() {
				return replicas[i].Addr(), nil
			}
		}
	}
	return sentinels.MasterAddr()
}

// The library leaves it to the application to ask for the address, and to check the role.
func newPool(sentinels *sentinel.Sentinel, isReader bool) *redis.Pool {
	return &redis.Pool{
		MaxIdle: 1,
		Dial: func() (redis.Conn, error) {
			address, err := addressOf(sentinels, isReader)
			if err != nil {
				return nil, err
			}
			return dial(address, 5*time.Second)
		},
		TestOnBorrow: func(connection redis.Conn, _ time.Time) error {
			if isReader || sentinel.TestRole(connection, "master") {
				return nil
			}
			return errors.New("it is no longer the master")
		},
	}
}

func step(kind string, n int, pool *redis.Pool, command string, args ...any) {
	connection := pool.Get()
	defer connection.Close()
	reply, err := connection.Do(command, args...)
	if err != nil {
		reply = "- " + strings.ReplaceAll(err.Error(), "\n", " ")
	} else if bytes, isBulk := reply.([]byte); isBulk {
		reply = string(bytes)
	}
	fmt.Println(kind, n, reply)
}

func main() {
	sentinels := &sentinel.Sentinel{
		Addrs:      strings.Split(os.Getenv("CACHE_SENTINELS"), ","),
		MasterName: os.Getenv("CACHE_MASTER_NAME"),
		Dial:       func(address string) (redis.Conn, error) { return dial(address, time.Second) },
	}
	master := newPool(sentinels, false)
	reader := master
	if usesReplicas {
		reader = newPool(sentinels, true)
	}
	for n := 0; ; n++ {
		step("W", n, master, "RPUSH", os.Args[3], n)
		step("R", n, reader, "GET", fmt.Sprint("seed:", n%20))
		time.Sleep(10 * time.Millisecond)
	}
}
