// This file recognizes DDL that is not known to give the same rows when an applier runs it again.

package binlog

import (
	"bytes"
	"slices"
	"strings"

	"ha/internal/sqllex"
)

// repeatableCalls lists the words before a parenthesis whose result follows from the row and the logged session, which
// includes the statement's time.
var repeatableCalls = strings.Fields(`DEFAULT AND OR NOT IN WHEN THEN ELSE
	NOW CURRENT_TIMESTAMP LOCALTIME LOCALTIMESTAMP CURDATE CURRENT_DATE CURTIME CURRENT_TIME
	UTC_TIMESTAMP UTC_DATE UTC_TIME UNIX_TIMESTAMP DATE YEAR DATE_ADD DATE_SUB
	CAST CONVERT CHAR BINARY DECIMAL COALESCE IF IFNULL NULLIF ABS ROUND FLOOR CEIL GREATEST LEAST
	CONCAT CONCAT_WS LOWER UPPER LEFT RIGHT SUBSTRING TRIM REPLACE REPEAT LENGTH HEX UNHEX MD5 SHA1 SHA2 CRC32
	JSON_ARRAY JSON_OBJECT JSON_EXTRACT JSON_VALUE POINT ST_GEOMFROMTEXT`)

// bareCalls lists what reads the state of the server or session without parentheses.
var bareCalls = strings.Fields("@ @@ NEXT PREVIOUS NEXTVAL CURRVAL CURRENT_USER CURRENT_ROLE SESSION_USER SYSDATE ROWNUM")

// RecomputesRows reports whether an ALTER TABLE may give other rows on each server that runs it. Only the statement is
// logged, so that happens if its result depends on the order in which the rows are read. On MariaDB it also happens if it
// adds a column whose default is not known to be repeatable, such as UUID(). MySQL refuses such a default.
func RecomputesRows(statement []byte, onMariaDB bool) bool {
	modes := []sqllex.Mode{{}}
	if bytes.IndexByte(statement, '\\') >= 0 {
		modes = append(modes, sqllex.Mode{NoBackslashEscapes: true})
	}
	for _, mode := range modes {
		l, dropsDuplicates, isAlter := afterAlterTable(sqllex.New(statement, mode))
		if !isAlter {
			continue
		}
		if dropsDuplicates || numbersRows(l) || (onMariaDB && addsUnrepeatable(l)) {
			return true
		}
	}
	return false
}

// afterAlterTable skips the words up to ALTER TABLE's table, and MariaDB's SET STATEMENT ... FOR before them.
func afterAlterTable(l sqllex.Lexer) (rest sqllex.Lexer, ignores, isAlter bool) {
	t := l.Next()
	if t.Is("SET") {
		for t.Kind != sqllex.End && !t.Is("FOR") {
			t = l.Next()
		}
		t = l.Next()
	}
	if !t.Is("ALTER") {
		return l, false, false
	}
	for t = l.Next(); t.Is("ONLINE", "IGNORE"); t = l.Next() {
		ignores = ignores || t.Is("IGNORE")
	}
	return l, ignores, t.Is("TABLE")
}

// addsUnrepeatable examines the defaults of all clauses, because a later one can give a new column its default.
func addsUnrepeatable(l sqllex.Lexer) bool {
	added, _ := definitions(l)
	addsColumn := slices.ContainsFunc(added, func(d definition) bool { return !d.isIndex() })
	for t := l.Next(); addsColumn && t.Kind != sqllex.End; t = l.Next() {
		if t.Is("DEFAULT") && !isRepeatable(l) {
			return true
		}
	}
	return false
}

// isRepeatable examines the expression that follows DEFAULT.
func isRepeatable(l sqllex.Lexer) bool {
	depth := 0
	for t := l.Next(); t.Kind != sqllex.End; t = l.Next() {
		if depth == 0 && t.Is(",", ")", "CHECK", "REFERENCES", "COMMENT", "AFTER", "PARTITION") {
			break
		}
		depth += nesting(t)
		isCall := t.Kind != sqllex.Symbol && l.Peek().Is("(")
		if t.Is(bareCalls...) || isCall && !t.Is(repeatableCalls...) {
			return false
		}
	}
	return true
}

func nesting(t sqllex.Token) int {
	switch {
	case t.Is("("):
		return 1
	case t.Is(")"):
		return -1
	}
	return 0
}
