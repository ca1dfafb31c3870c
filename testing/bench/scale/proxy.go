package main

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

const proxyBuffer = 16 << 10

// proxy is the network link of one store. It caps and counts what the store sends, and can drop or freeze connections.
type proxy struct {
	net.Listener
	limiter        *rate.Limiter
	sent           atomic.Int64
	killed, frozen atomic.Bool
}

func startProxy(ctx context.Context, target string) (*proxy, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { l.Close() })
	p := &proxy{Listener: l, limiter: rate.NewLimiter(rate.Inf, 8*proxyBuffer)}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go p.forward(ctx, conn, target)
		}
	}()
	return p, nil
}

func (p *proxy) forward(ctx context.Context, client net.Conn, target string) {
	defer client.Close()
	store, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	go func() {
		defer store.Close()
		_, _ = io.Copy(store, client)
	}()
	for buf := make([]byte, proxyBuffer); ; {
		n, err := store.Read(buf)
		for p.frozen.Load() && ctx.Err() == nil {
			time.Sleep(50 * time.Millisecond)
		}
		if err != nil || p.killed.Load() || p.limiter.WaitN(ctx, n) != nil {
			return
		}
		p.sent.Add(int64(n))
		if _, err := client.Write(buf[:n]); err != nil {
			return
		}
	}
}
