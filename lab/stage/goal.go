package stage

import (
	"flag"
	"fmt"
)

// judgeGoals is false in a run that only shows that a benchmark works, and is too short for its figures to count.
var judgeGoals = true

func addGoalsFlag() {
	flag.BoolVar(&judgeGoals, "goals", true, "fail if a goal for speed or size is missed")
}

// Missed returns the error for a missed goal of speed or size. With -goals=false it prints the message and returns nil.
// Do not use it for lost rows or other failures.
func Missed(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	if judgeGoals {
		return err
	}
	fmt.Println("not judged:", err)
	return nil
}
