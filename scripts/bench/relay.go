//go:build linux

package main

import (
	"bytes"
	"net"
	"time"
)

// relay returns an address that leads to a server, and adds delay to each round trip. Without a delay, it is the server's own address.
func (b *bench) relay(server string, delay time.Duration) (addr string, stop func()) {
	if delay == 0 {
		return server, func() {}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.must(err)
		return server, func() {}
	}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			upstream, err := net.Dial("tcp", server)
			if err != nil {
				client.Close()
				continue
			}
			go forward(upstream, client, 0)
			go forward(client, upstream, delay)
		}
	}()
	return l.Addr().String(), func() { l.Close() }
}

// forward copies one direction of a connection. It keeps reading during the delay, so that it does not limit the bandwidth.
func forward(to, from net.Conn, delay time.Duration) {
	type packet struct {
		data []byte
		due  time.Time
	}
	packets := make(chan packet, 1024)
	go func() {
		defer close(packets)
		buf := make([]byte, 64<<10)
		for {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			packets <- packet{bytes.Clone(buf[:n]), time.Now().Add(delay)}
		}
	}()
	defer to.Close()
	for p := range packets {
		time.Sleep(time.Until(p.due))
		_, _ = to.Write(p.data) // If the connection is broken, the other direction closes it.
	}
}

// freeAddress returns a local address that nothing listens on.
func (b *bench) freeAddress() string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.must(err)
		return ""
	}
	defer l.Close()
	return l.Addr().String()
}

// listenTCP starts a server and waits until it accepts connections.
func (b *bench) listenTCP(addr string, args ...string) (stop func() error) {
	stop = b.background(args...)
	b.await(func() error {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		return c.Close()
	})
	return stop
}
