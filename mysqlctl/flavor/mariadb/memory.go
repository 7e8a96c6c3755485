package mariadb

import (
	"fmt"
	"slices"
	"strings"

	"ha/mysqlctl/flavor"
)

type memory struct{}

// initLine is the longest statement that InitScript writes as it is. A line of an init file is limited to 20,000 bytes.
const initLine = 8 << 10

// InitScript builds long statements, and those with several lines, in a variable. The server would drop comments
// and indentation from their lines, and end them at the first line that ends with a semicolon.
func (memory) InitScript(statements []string) string {
	var b strings.Builder
	for _, statement := range statements {
		if len(statement) <= initLine && !strings.ContainsAny(statement, "\r\n") {
			b.WriteString(statement + ";\n")
			continue
		}
		b.WriteString("SET @ha = X'';\n")
		for part := range slices.Chunk([]byte(statement), initLine) {
			fmt.Fprintf(&b, "SET @ha = CONCAT(@ha, X'%X');\n", part)
		}
		b.WriteString("SET @ha = CONVERT(@ha USING utf8mb4);\nEXECUTE IMMEDIATE @ha;\n")
	}
	return b.String()
}

// EndInitFile reads the lines as the server does, because an empty statement would make it skip the rest of the file.
func (memory) EndInitFile(text string) string {
	delimiter, missing := ";", ""
	for line := range strings.Lines(text) {
		switch words := strings.Fields(line); {
		case len(words) == 0, strings.HasPrefix(line, "#"), strings.HasPrefix(line, "--"):
		case len(words) > 1 && strings.EqualFold(words[0], "DELIMITER"):
			delimiter = words[len(words)-1]
		case strings.HasSuffix(words[len(words)-1], delimiter):
			missing = ""
		default:
			missing = delimiter
		}
	}
	return text + "\n" + missing + "\nDELIMITER ;\n"
}

func (memory) OpenMemoryTables() []string {
	quoted := func(column string) string { return "'`', REPLACE(t." + column + ", '`', '``'), '`'" }
	return []string{"BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR SQLEXCEPTION DO 0; " +
		"FOR t IN (SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES WHERE ENGINE = 'MEMORY' AND TABLE_SCHEMA NOT IN " +
		flavor.SystemSchemas + ") DO " +
		"EXECUTE IMMEDIATE CONCAT('DO (SELECT 1 FROM ', " + quoted("TABLE_SCHEMA") + ", '.', " + quoted("TABLE_NAME") + ", ' LIMIT 1)'); END FOR; END"}
}

// LogEmptied also works on a read-only server, so that it can run before clients write to the table.
func (memory) LogEmptied(table string) string { return asAdmin("TRUNCATE TABLE " + table) }
