package main

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/mna/redisc"
)

func newPool(address string, _ ...redis.DialOption) (*redis.Pool, error) {
	dial := func() (redis.Conn, error) { return redis.Dial("tcp", address, redis.DialUseTLS(os.Args[2] != "")) }
	return &redis.Pool{MaxIdle: 1, Dial: dial}, nil
}

// The result lends a connection for one command.
func connect(route, address string) func() redis.Conn {
	if route == "proxy" {
		pool, _ := newPool(address)
		return pool.Get
	}
	cluster := &redisc.Cluster{StartupNodes: []string{address}, CreatePool: newPool}
	cluster.Refresh()
	return func() redis.Conn {
		connection := cluster.Get()
		if route == "replicas" {
			redisc.ReadOnlyConn(connection)
		}
		// This library has no default for the number of attempts.
		connection, _ = redisc.RetryConn(connection, 5, 100*time.Millisecond)
		return connection
	}
}

func serve(socket net.Conn) {
	var lend func() redis.Conn
	for lines := bufio.NewScanner(socket); lines.Scan(); {
		var library, route, host, port, verb, key string
		fmt.Sscan(lines.Text(), &library, &route, &host, &port, &verb, &key)
		if lend == nil {
			lend = connect(route, host+":"+port)
		}
		connection := lend()
		if reply, err := redis.Int(connection.Do(verb, key)); err == nil || err == redis.ErrNil {
			fmt.Fprintln(socket, reply)
		} else {
			fmt.Fprintln(socket, "-"+strings.ReplaceAll(err.Error(), "\n", " "))
		}
		connection.Close()
	}
}

func main() {
	server, err := net.Listen("tcp", "127.0.0.1:"+os.Args[1])
	if err != nil {
		panic(err)
	}
	fmt.Println("listening")
	for {
		socket, _ := server.Accept()
		go serve(socket)
	}
}
