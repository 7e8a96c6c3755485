package state

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/router/protocol"
	"ha/router/sqlscan"
)

// Offsets in the commands that refer to a prepared statement.
const (
	idAt, idEnd  = 1, 5
	nullBitmapAt = 10 // in COM_STMT_EXECUTE
	bulkTypesAt  = 7  // in COM_STMT_BULK_EXECUTE, if bulkHasTypes is set in the byte behind the ID
	bulkHasTypes = 0x80
)

// Statement is a statement that was prepared through the protocol.
type Statement struct {
	Effects sqlscan.Effects

	command      []byte // its COM_STMT_PREPARE
	context      parseContext
	id, serverID uint32
	parameters   int
	// types are the parameter types that the client sent last. It need not repeat them, but a new server needs them.
	types      []byte
	needsTypes bool
	unfinished Reason
}

// parseContext holds the settings that give a statement's text its meaning.
type parseContext struct {
	schema   string
	settings [5]variable
}

func (s *Session) parseContext() parseContext {
	vs := &s.variables
	return parseContext{s.schema, [5]variable{
		vs.get("sql_mode"), vs.get("character_set_client"), vs.get("collation_connection", "character_set_connection"),
		vs.get("div_precision_increment"), vs.get("lc_time_names"),
	}}
}

// Statements maps the IDs that a client knows to those of its current server.
type Statements struct {
	byID   map[uint32]*Statement
	lastID uint32
	open   []*Statement // those with a cursor or an unfinished parameter
}

// NextID returns the ID for a statement that is about to be prepared.
func (ss *Statements) NextID() uint32 {
	for ss.lastID++; ss.lastID == 0 || ss.lastID == math.MaxUint32 || ss.byID[ss.lastID] != nil; {
		ss.lastID++
	}
	return ss.lastID
}

// RecordPrepare notes the answer to COM_STMT_PREPARE, for which NextID was called last.
func (s *Session) RecordPrepare(command []byte, e *sqlscan.Effects, r *protocol.Reply) {
	if r.Err != nil {
		return
	}
	s.preparedUnseen = s.unseen
	ss := &s.Statements
	if ss.byID == nil {
		ss.byID = make(map[uint32]*Statement)
	}
	ss.byID[ss.lastID] = &Statement{
		Effects: *e, command: slices.Clone(command), context: s.parseContext(), id: ss.lastID, serverID: r.Statement, parameters: r.Parameters,
	}
}

// Find returns the statement that a command refers to. If there is none, it returns nil and gives the command an ID that
// the server does not know either.
func (ss *Statements) Find(command []byte) *Statement {
	if len(command) < idEnd {
		return nil
	}
	id := binary.LittleEndian.Uint32(command[idAt:])
	if id == math.MaxUint32 { // MariaDB's name for the statement that was prepared last
		id = ss.lastID
	}
	st := ss.byID[id]
	if st == nil {
		clear(command[idAt:idEnd])
	}
	return st
}

// Translate returns a command as the current server needs it. It may modify its argument.
func (st *Statement) Translate(command []byte) []byte {
	binary.LittleEndian.PutUint32(command[idAt:], st.serverID)
	var flagAt, typesAt int
	var hasTypes byte
	switch command[0] {
	case mysql.COM_STMT_EXECUTE:
		flagAt = nullBitmapAt + (st.parameters+7)/8
		typesAt, hasTypes = flagAt+1, 1
	case protocol.ComStmtBulkExecute:
		flagAt = idEnd
		typesAt = bulkTypesAt
		hasTypes = bulkHasTypes
	}
	switch {
	case st.parameters == 0 || typesAt == 0 || len(command) < typesAt:
	case command[flagAt]&hasTypes != 0:
		st.types = append(st.types[:0], command[typesAt:min(len(command), typesAt+2*st.parameters)]...)
	case st.needsTypes:
		command = slices.Concat(command[:typesAt], st.types, command[typesAt:])
		command[flagAt] |= hasTypes
	}
	return command
}

// valueSizes has the sizes of the parameter types whose values have no length before them.
var valueSizes = map[byte]int{
	mysql.MYSQL_TYPE_NULL: 0, mysql.MYSQL_TYPE_TINY: 1, mysql.MYSQL_TYPE_SHORT: 2, mysql.MYSQL_TYPE_YEAR: 2, mysql.MYSQL_TYPE_LONG: 4,
	mysql.MYSQL_TYPE_INT24: 4, mysql.MYSQL_TYPE_FLOAT: 4, mysql.MYSQL_TYPE_LONGLONG: 8, mysql.MYSQL_TYPE_DOUBLE: 8,
}

// HasSurplus reports whether a COM_STMT_EXECUTE that names its types holds something besides the statement's parameters.
func (st *Statement) HasSurplus(command []byte) bool {
	typesAt := nullBitmapAt + (st.parameters+7)/8 + 1
	valuesAt := typesAt + 2*st.parameters
	if command[0] != mysql.COM_STMT_EXECUTE || st.parameters == 0 || st.unfinished == LongData {
		return false
	}
	namesTypes := len(command) >= valuesAt && command[typesAt-1] == 1
	if !namesTypes {
		return false
	}
	rest := command[valuesAt:]
	for i := range st.parameters {
		if isNull := command[nullBitmapAt+i/8]&(1<<(i%8)) != 0; isNull {
			continue
		}
		size, fixed := valueSizes[command[typesAt+2*i]]
		if !fixed {
			var prefix [9]byte
			copy(prefix[:], rest)
			length, _, n := mysql.LengthEncodedInt(prefix[:])
			size = n + int(min(length, uint64(len(rest))))
		}
		if size > len(rest) {
			return true
		}
		rest = rest[size:]
	}
	return len(rest) > 0
}

// Refuse notes an execution that the router has answered itself. The server still lacks its parameter types, and must
// forget the parameters that were sent ahead.
func (ss *Statements) Refuse(server Server, st *Statement, command []byte) error {
	st.Translate(command)
	st.needsTypes = len(st.types) > 0
	if st.unfinished == "" {
		return nil
	}
	ss.Record(mysql.COM_STMT_RESET, st, nil)
	_, err := server.Do(binary.LittleEndian.AppendUint32([]byte{mysql.COM_STMT_RESET}, st.serverID))
	return err
}

// Record notes the answer to a command for a statement.
func (ss *Statements) Record(command byte, st *Statement, r *protocol.Reply) {
	var unfinished Reason
	switch {
	case command == mysql.COM_STMT_CLOSE:
		delete(ss.byID, st.id)
	case command == mysql.COM_STMT_SEND_LONG_DATA:
		unfinished = LongData
	case command == mysql.COM_STMT_RESET:
	case r.Err != nil:
		return
	default:
		st.needsTypes = false
		if r.Status&(mysql.SERVER_STATUS_CURSOR_EXISTS|mysql.SERVER_STATUS_LAST_ROW_SEND) == mysql.SERVER_STATUS_CURSOR_EXISTS {
			unfinished = OpenCursor
		}
	}
	ss.open = slices.DeleteFunc(ss.open, func(other *Statement) bool { return other == st })
	st.unfinished = unfinished
	if unfinished != "" {
		ss.open = append(ss.open, st)
	}
}
