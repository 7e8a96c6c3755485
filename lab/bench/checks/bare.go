package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
)

// serveBare answers every request with a fixed response, which measures the kernel's cost alone.
// It prints its address to standard output.
func serveBare() error {
	l, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Println(l.Addr())
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer c.Close()
			for question := make([]byte, 512); ; {
				if _, err := c.Read(question); err != nil {
					return
				}
				if _, err := c.Write([]byte("HTTP/1.1 200 OK\r\nCache-Control: no-store\r\n\r\n")); err != nil {
					return
				}
			}
		}()
	}
}

// bare runs serveBare in a child process.
func bare(ctx context.Context) (pid int, addr string, end func(), err error) {
	cmd := exec.CommandContext(ctx, os.Args[0], "-bare")
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return 0, "", nil, err
	}
	end = func() { _ = errors.Join(cmd.Process.Kill(), cmd.Wait()) }
	if addr, err = bufio.NewReader(out).ReadString('\n'); err != nil {
		end()
		return 0, "", nil, err
	}
	return cmd.Process.Pid, strings.TrimSpace(addr), end, nil
}
