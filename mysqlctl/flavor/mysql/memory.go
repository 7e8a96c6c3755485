package mysql

import "strings"

type memoryPart struct{}

// InitScript changes the delimiter, because triggers contain semicolons. mysqld accepts no other than $$ there.
func (memoryPart) InitScript(statements []string) string {
	return "DELIMITER $$\n" + strings.Join(statements, "$$\n") + "$$\nDELIMITER ;\n"
}

func (memoryPart) OpenMemoryTables() []string { return nil }

func (memoryPart) LogEmptied(table string) string { return "SELECT 1 FROM " + table + " LIMIT 0" }

// EndInitFile uses $$, the only delimiter besides the semicolon that mysqld accepts in an init file. If the last
// statement had its delimiter, the result is a harmless empty statement.
func (memoryPart) EndInitFile(text string) string { return text + "\nDELIMITER $$\n$$\nDELIMITER ;\n" }
