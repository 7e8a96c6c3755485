package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ha/mysqlctl/flavor"
)

// Variable is a system variable with the value that it is to have: a string, a number (int64,
// float64) or a bool.
type Variable struct {
	Name  string // in the form that [VariableName] returns
	Value any
}

var variablePattern = regexp.MustCompile(`^[a-z][a-z0-9_]*(\.[a-z][a-z0-9_]*)?$`)

// VariableName converts a variable or option name to the form that SET uses, or "" if it is invalid.
func VariableName(name string) string {
	name = strings.ToLower(strings.ReplaceAll(name, "-", "_"))
	scope, _, _ := strings.Cut(name, ".")
	if !variablePattern.MatchString(name) || slices.Contains([]string{"global", "session", "local", "persist", "persist_only"}, scope) {
		return ""
	}
	return name
}

// ErrStaticVariable means that a variable cannot be changed while mysqld runs.
var ErrStaticVariable = errors.New("it cannot be changed while mysqld runs: set it in mysql.options or in your my.cnf")

// SetVariable sets a global variable until mysqld exits, and returns the resulting value. The string
// DEFAULT selects the server's default.
func (s *Monitor) SetVariable(ctx context.Context, v Variable) (string, error) {
	if VariableName(v.Name) != v.Name || v.Name == "" {
		return "", fmt.Errorf("%q is not the name of a variable", v.Name)
	}
	set := "SET GLOBAL " + v.Name + " = "
	var err error
	switch value := v.Value.(type) {
	case bool:
		err = s.conn.exec(ctx, set+map[bool]string{true: "'ON'", false: "'OFF'"}[value])
	case string:
		if strings.EqualFold(value, "DEFAULT") {
			err = s.conn.exec(ctx, set+"DEFAULT")
			break
		}
		err = s.conn.exec(ctx, set+"?", value)
		if n, ok := asNumber(value); ok && flavor.Is(err, flavor.WrongValueType) {
			err = s.conn.exec(ctx, set+n)
		}
	case int64:
		err = s.conn.exec(ctx, set+strconv.FormatInt(value, 10))
	case float64:
		err = s.conn.exec(ctx, set+strconv.FormatFloat(value, 'f', -1, 64))
	default:
		err = fmt.Errorf("%v is not a valid value for a variable", value)
	}
	if flavor.Is(err, flavor.StaticVariable) {
		err = fmt.Errorf("%w (%w)", ErrStaticVariable, err)
	}
	if err != nil {
		return "", err
	}
	return s.ReadVariable(ctx, v.Name)
}

// ReadVariable returns the value of a global variable, or "" if it is NULL.
func (s *Monitor) ReadVariable(ctx context.Context, name string) (string, error) {
	if VariableName(name) != name || name == "" {
		return "", fmt.Errorf("%q is not the name of a variable", name)
	}
	var value *string
	if err := s.conn.readOne(ctx, []any{&value}, "SELECT @@global."+name); err != nil || value == nil {
		return "", err
	}
	return *value, nil
}

var numberPattern = regexp.MustCompile(`^(-?[0-9]+)(?:([KMGTPE])[A-Z]*|(\.[0-9]+))?$`)

// asNumber converts a number in my.cnf notation, such as 128M, to an SQL literal. Like mysqld, it reads only the
// first letter of a unit such as GB or Gi.
func asNumber(text string) (string, bool) {
	m := numberPattern.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(text)))
	switch {
	case m == nil:
		return "", false
	case m[2] == "":
		return m[0], true
	}
	n, err := strconv.ParseInt(m[1], 10, 64)
	shift := 10 * (strings.Index("KMGTPE", m[2]) + 1)
	if err != nil || n<<shift>>shift != n {
		return "", false
	}
	return strconv.FormatInt(n<<shift, 10), true
}
