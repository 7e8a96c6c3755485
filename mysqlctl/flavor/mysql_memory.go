package flavor

import "strings"

type mysqlMemory struct{}

// InitScript changes the delimiter, because triggers contain semicolons. mysqld accepts no other than $$ there.
func (mysqlMemory) InitScript(statements []string) string {
	return "DELIMITER $$\n" + strings.Join(statements, "$$\n") + "$$\nDELIMITER ;\n"
}

func (mysqlMemory) OpenMemoryTables() []string { return nil }

func (mysqlMemory) LogEmptied(table string) string { return "SELECT 1 FROM " + table + " LIMIT 0" }

// EndInitFile uses $$, the only delimiter besides the semicolon that mysqld accepts in an init file. If the last
// statement had its delimiter, the result is a harmless empty statement.
func (mysqlMemory) EndInitFile(text string) string { return text + "\nDELIMITER $$\n$$\nDELIMITER ;\n" }
