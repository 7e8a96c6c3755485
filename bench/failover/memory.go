package main

import (
	"context"
	"fmt"
	"strings"

	"ha/bench/stage"
)

// What one session holds. What a variable takes is limited by max_allowed_packet.
const (
	variables = 20
	megabytes = 50 // each
)

// hold has mysqld hold that many GB of memory, until it ends or free is called.
func hold(ctx context.Context, st *stage.Stage, node string, gb int) (free func(), err error) {
	db, err := st.Root(node)
	if err != nil {
		return nil, err
	}
	var set []string
	for i := range variables {
		set = append(set, fmt.Sprintf("@held%d = REPEAT('x', %d)", i, megabytes*1000*1000))
	}
	for range gb {
		c, err := db.Conn(ctx) // not given back: its session has the memory
		if err == nil {
			_, err = c.ExecContext(ctx, "SET "+strings.Join(set, ", "))
		}
		if err != nil {
			db.Close()
			return nil, fmt.Errorf("have mysqld of %s hold %d GB: %w", node, gb, err)
		}
	}
	return func() { db.Close() }, nil
}
