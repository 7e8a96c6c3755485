package api

import (
	"ha/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

// AskVerify asks for a comparison.
type AskVerify struct {
	Nodes []string `json:"nodes,omitempty"` // names or ids; none: all other data nodes
	// Tables are patterns of schema.table, with * and ?; none: all, and all else that a
	// schema has.
	Tables []string `json:"tables,omitempty"`
	// Share is the part of the time in which tables are read, from 0 to 1; 0: a half.
	Share float64 `json:"share,omitempty"`
	// Outside compares with the outside source that the cluster follows, instead of with the
	// node that receives from it. Without a User the replication account is tried.
	Outside  bool   `json:"outside,omitempty"`
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
}

// VerifyNote says how a comparison goes, or how it ended.
type VerifyNote struct {
	Table  string        `json:"table,omitempty"` // or a schema
	Done   int           `json:"done,omitempty"`  // tables compared
	Total  int           `json:"total,omitempty"`
	Rows   int64         `json:"rows,omitempty"` // read so far
	Result *VerifyResult `json:"result,omitempty"`
	Error  *coded.Error  `json:"error,omitempty"`
}

// VerifyResult is what a comparison found.
type VerifyResult struct {
	Primary string   `json:"primary"`
	Nodes   []string `json:"nodes"` // compared with it
	Tables  int      `json:"tables"`
	Objects int      `json:"objects,omitempty"` // whose definitions were compared
	Rows    int64    `json:"rows"`
	// Differences are what is not equal; of a table with many the first are named.
	Differences []Difference `json:"differences"`
	// Open is what could not be compared, and why.
	Open []Difference `json:"open"`
}

// Difference is one thing that a node has otherwise than the primary.
type Difference struct {
	Node   string `json:"node"`
	Schema string `json:"schema"`
	Object string `json:"object"`           // like "table orders"
	Range  string `json:"range,omitempty"`  // of rows, by the table's key; empty: all of it
	Text   string `json:"text"`             // how it differs
	Engine string `json:"engine,omitempty"` // of a table
}

func (d Difference) String() string {
	what := d.Object + " in schema " + d.Schema
	if d.Object == "schema" {
		what = "schema " + d.Schema
	}
	if d.Range != "" {
		what += ", " + d.Range
	}
	if d.Schema == "" {
		what = d.Object
	}
	return what + ": " + d.Text
}

// AskData asks what a node's data hold once it has executed Await.
type AskData struct {
	Await gtid.Set `json:"await"`
	// Schema asks for the definitions in it; "*" for the names of all.
	Schema string `json:"schema,omitempty"`
	// ShowAll asks for the definitions as [mysqlctl.Reader.ShowAll] has them.
	ShowAll bool `json:"show_all,omitempty"`
	// Table asks for the sum of a range of its rows. Held: they do not change until Ready
	// was answered.
	Table *mysqlctl.Table `json:"table,omitempty"`
	Range mysqlctl.Range  `json:"range"`
	Held  bool            `json:"held,omitempty"`
}

// DataNote is a part of the answer.
type DataNote struct {
	Ready       bool              `json:"ready,omitempty"`
	Definitions map[string]string `json:"definitions,omitempty"`
	Sum         *mysqlctl.Sum     `json:"sum,omitempty"`
	// Version is that of mysqld. Agents that do not know ShowAll leave it out.
	Version string `json:"version,omitempty"`
	// Missing: the table or a column of it is not there.
	Missing string       `json:"missing,omitempty"`
	Error   *coded.Error `json:"error,omitempty"`
}
