package status

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// either formats the phrase "any n of these names", for example "n1", "n1 or n2" or "2 of n1 n2 n3".
func either(names []string, n int) string {
	switch {
	case n >= len(names):
		return strings.Join(names, " and ")
	case n == 1:
		return strings.Join(names, " or ")
	}
	return strconv.Itoa(n) + " of " + strings.Join(names, " ")
}

func seconds(d time.Duration) string {
	if d < 10*time.Second {
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	return d.Round(time.Second).String()
}

// Plural formats a count with the singular or plural noun.
func Plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return strconv.Itoa(n) + " " + many
}

// Colon returns s prefixed with ": ", or "" if s is empty.
func Colon(s string) string {
	if s == "" {
		return ""
	}
	return ": " + s
}

// Span formats a number of seconds as a short duration, such as "2.5 s" or "3 min".
func Span(seconds float64) string {
	switch {
	case seconds < 10:
		return fmt.Sprintf("%.1f s", seconds)
	case seconds < 100:
		return fmt.Sprintf("%.0f s", seconds)
	case seconds < 100*60:
		return fmt.Sprintf("%.0f min", seconds/60)
	}
	return fmt.Sprintf("%.0f h", seconds/3600)
}

// longStart is how long mysqld must have been starting before the status shows the elapsed time.
const longStart = 10 * time.Second

// startingText describes a mysqld that has been starting for d.
func startingText(d time.Duration) string {
	if d < longStart {
		return "is starting"
	}
	return "has been starting for " + seconds(d)
}
