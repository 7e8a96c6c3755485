package state

import (
	"bytes"
	"fmt"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/mysqlctl/flavor"
	"ha/router/protocol"
)

// Limits on the user variables of one session, which keep a switchover short.
const (
	maxUserVariables = 1000
	maxUserBytes     = 1 << 20
)

// readUserVariables returns assignments that recreate the named user variables with their types, or why there are none.
func readUserVariables(server Server, names []string) (assignments []string, why Reason, err error) {
	if len(names) > maxUserVariables {
		return nil, UserVariables, nil
	}
	left := maxUserBytes
	for _, name := range names {
		if !isASCII(name) {
			return nil, UserVariables, nil
		}
		name = "@" + flavor.QuoteName(name)
		replies, err := server.Do(protocol.Query("SELECT "+name+" LIMIT 0"), protocol.Query(fmt.Sprintf(
			"SELECT LEFT(CAST(%s AS BINARY),%d),%s LIMIT 1", name, left+1, asBinary("CHARSET("+name+")", "COLLATION("+name+")"))))
		row, err := onlyRow(replies, 1, err)
		if err != nil {
			return nil, "", err
		}
		left -= len(row[0])
		if left < 0 || replies[1].Warned {
			return nil, UserVariables, nil
		}
		assignments = append(assignments, name+"="+literal(replies[0].Columns[0], row[0], row[1], row[2]))
	}
	return assignments, "", nil
}

// literal returns an expression with the given value and type.
func literal(column protocol.Column, value, charset, collation []byte) string {
	text := "NULL"
	if value != nil {
		text = fmt.Sprintf("_ascii X'%x'", value)
	}
	switch column.Type {
	case mysql.MYSQL_TYPE_LONGLONG, mysql.MYSQL_TYPE_LONG:
		if column.Unsigned {
			return "CAST(" + text + " AS UNSIGNED)"
		}
		return "CAST(" + text + " AS SIGNED)"
	case mysql.MYSQL_TYPE_DOUBLE, mysql.MYSQL_TYPE_FLOAT:
		return text + "*1e0"
	case mysql.MYSQL_TYPE_NEWDECIMAL:
		if _, fraction, _ := bytes.Cut(value, []byte(".")); len(fraction) > 0 && number.Match(value) {
			return string(value)
		}
		return "CAST(" + text + " AS DECIMAL(65,0))"
	}
	if value == nil {
		return fmt.Sprintf("CONVERT(NULL USING %s) COLLATE `%s`", charset, collation)
	}
	return fmt.Sprintf("_%s X'%x' COLLATE `%s`", charset, value, collation)
}
