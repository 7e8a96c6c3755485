package api

import (
	"ha/internal/coded"
	"ha/mysqlctl/compare"
	"ha/mysqlctl/gtid"
)

// AskVerify requests a data comparison.
type AskVerify struct {
	Nodes []string `json:"nodes,omitempty"` // the names or IDs of the nodes to compare; empty means all other data nodes
	// Tables lists schema.table patterns with * and ?. If empty, all tables and other schema objects
	// are compared.
	Tables []string `json:"tables,omitempty"`
	// Share is the fraction of time spent reading tables, from 0 to 1; 0 means 0.5.
	Share float64 `json:"share,omitempty"`
	// Outside makes the external source take the place of the node that replicates from it in the comparison.
	// User and Password log in to that source; the default is the replication account.
	Outside  bool   `json:"outside,omitempty"`
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	// Suspect is the ID of a member that probably differs. The primary doubts it until it is compared, even if this
	// comparison fails. It is ignored before level 5. With an external source, only the member that is asked can be
	// named. It then doubts its own data.
	Suspect string `json:"suspect,omitempty"`
}

// VerifyNote is the progress or result of a comparison.
type VerifyNote struct {
	Table  string        `json:"table,omitempty"` // the table or schema that is being compared
	Done   int           `json:"done,omitempty"`  // the number of tables compared so far
	Total  int           `json:"total,omitempty"`
	Rows   int64         `json:"rows,omitempty"` // the number of rows read so far
	Result *VerifyResult `json:"result,omitempty"`
	Error  *coded.Error  `json:"error,omitempty"`
}

// VerifyResult is what a comparison found.
type VerifyResult struct {
	Primary string   `json:"primary"`
	Nodes   []string `json:"nodes"` // the nodes that were compared
	Tables  int      `json:"tables"`
	Objects int      `json:"objects,omitempty"` // the number of schema objects whose definitions were compared
	Rows    int64    `json:"rows"`
	// Differences lists the differences found. If a table has many, only its first few are listed.
	Differences []Difference `json:"differences"`
	// Open lists the objects that could not be compared, with the reasons.
	Open []Difference `json:"open"`
}

// Difference is one difference between a node and the primary.
type Difference struct {
	Node   string `json:"node"`
	Schema string `json:"schema"`
	Object string `json:"object"`           // like "table orders"
	Range  string `json:"range,omitempty"`  // the range of key values in which rows differ; empty means the whole object
	Text   string `json:"text"`             // how the object differs
	Engine string `json:"engine,omitempty"` // the storage engine, if the object is a table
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

// AskData asks a node for checksums or schema definitions. The node first waits until it has applied the set Await.
type AskData struct {
	Await gtid.Set `json:"await"`
	// Schema requests the definitions in that schema; "*" requests the names of all schemas.
	Schema string `json:"schema,omitempty"`
	// ShowAll includes what the server's settings hide from definitions, such as generated invisible primary keys.
	ShowAll bool `json:"show_all,omitempty"`
	// Table requests the checksum of the rows in Range. Held means that the primary keeps those rows locked until
	// the node sends Ready to confirm that it has taken a snapshot.
	Table *compare.Table `json:"table,omitempty"`
	Range compare.Range  `json:"range"`
	Held  bool           `json:"held,omitempty"`
}

// DataNote is one message of the response to AskData.
type DataNote struct {
	Ready       bool              `json:"ready,omitempty"`
	Definitions map[string]string `json:"definitions,omitempty"`
	Sum         *compare.Sum      `json:"sum,omitempty"`
	// Directories names the listed schemas that are mere directories. They are in Definitions too, because
	// earlier releases list their own.
	Directories []string `json:"directories,omitempty"`
	// SharedSchema is the list's entry for the user's tables in the schema ha. It is not in Definitions, because
	// earlier releases omit it.
	SharedSchema string `json:"shared_schema,omitempty"`
	// Version is the mysqld version. Agents that do not support ShowAll omit it.
	Version string `json:"version,omitempty"`
	// Missing is the error message if the table or one of its columns does not exist.
	Missing string       `json:"missing,omitempty"`
	Error   *coded.Error `json:"error,omitempty"`
}
