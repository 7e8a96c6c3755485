// This file lists the column types of both flavors, with extreme and odd values.

package tables

import (
	"fmt"
	"strings"
)

// columnType is a type and SQL expressions for its values. They are stored without strict mode.
type columnType struct {
	sql    string
	values []string
	prefix string // its length in a key
	noKey  bool
}

func typesOf(types, values string) (all []columnType) {
	for sql := range strings.SplitSeq(types, " | ") {
		t := columnType{sql: sql, values: strings.Split(values, " | ")}
		if strings.Contains(sql, "TEXT") || strings.Contains(sql, "BLOB") {
			t.prefix = "(20)"
		}
		t.noKey = sql == "JSON" || strings.Contains(sql, "COMPRESSED") || strings.Contains(sql, "(0)") || strings.Contains(sql, "VECTOR")
		all = append(all, t)
	}
	return all
}

const (
	oddStrings = `'' | ' ' | 'a' | 'A' | 'a ' | 'ä' | 'ß' | 'ss' | '😀' | '😁' | '\0' | 'a\t' | '\\''"' | '表' | 'NULL' | '?' | '0' | ` +
		`0x815f | 0x8790 | 0xEDA080 | REPEAT('x', 70000) | CONCAT(REPEAT('x', 2000), 'y')`
	oddBytes = `'' | 0x00 | 0x0000 | 0x20 | 0xff | 0xff00 | 'a' | 'A' | 'a ' | 0x275c | REPEAT(0xfe, 70000)`
	oddDates = `0 | '2020-00-00' | '2021-02-31 01:02:03' | '0000-01-01' | '1000-01-01' | '9999-12-31 23:59:59.499999' | ` +
		`'1970-01-01 00:00:01' | '2038-01-19 03:14:07.499999' | '2021-10-31 02:30:00.000001' | '2024-02-29'`
)

func spatialTypes(mariaDB bool) (all []columnType) {
	for _, shape := range []string{
		"POINT(# 1)", "LINESTRING(0 0, # 1)", "POLYGON((0 0, # 1, 2 3, 0 0))", "MULTIPOINT(# 1, 2 2)",
		"MULTILINESTRING((0 0, # 1))", "MULTIPOLYGON(((0 0, # 1, 2 3, 0 0)))", "GEOMETRYCOLLECTION(POINT(# 1))",
	} {
		name, _, _ := strings.Cut(shape, "(")
		t := columnType{sql: name, prefix: "(25)", noKey: !mariaDB}
		for i, x := range []string{"1e308", "0.1", "0.1", "5", "-1e-300"} {
			t.values = append(t.values, fmt.Sprintf("ST_GeomFromText('%s', %d)", strings.ReplaceAll(shape, "#", x), i%2*4326))
		}
		all = append(all, t)
	}
	general := all[0]
	general.sql = "GEOMETRY"
	general.values = []string{all[0].values[1], all[2].values[0], "ST_GeomFromText('GEOMETRYCOLLECTION EMPTY')"}
	return append(all, general)
}

// typeFamilies returns groups of types that are equally likely. $collation stands for any of the server's collations.
func typeFamilies(mariaDB, vectors bool) [][]columnType {
	var members []string
	for i := range 64 {
		members = append(members, fmt.Sprintf("'é%d'", i))
	}
	families := [][]columnType{
		typesOf("TINYINT | BOOL | SMALLINT UNSIGNED | MEDIUMINT | INT | INT(7) ZEROFILL | BIGINT | BIGINT UNSIGNED",
			"0 | 1 | -1 | 127 | ~0 | ~0 - 1 | -9223372036854775808 | 9007199254740992 | 9007199254740993"),
		typesOf("DECIMAL(65,30) | DECIMAL(65) | DECIMAL(4,4) | DECIMAL(6,2) ZEROFILL",
			"0 | '-0.0' | '1e-30' | '1e65' | '-1e65' | 0.5 | 1.000000000000000000000000000001 | 1"),
		typesOf("FLOAT | DOUBLE | FLOAT(7,3) | DOUBLE(20,10) | FLOAT UNSIGNED",
			"0 | '-0' | 0.1 | 0.1e0 + 0.2e0 | 0.3 | 1.2345678 | 1.2345679 | 1e-45 | 5e-324 | 1.7976931348623157e308 | -3.4e38 | 16777217"),
		typesOf("BIT | BIT(7) | BIT(9) | BIT(64)", "0 | 1 | 48 | 256 | ~0 | ~0 - 1 | 1 << 63"),
		typesOf("DATE | DATETIME | DATETIME(6) | TIMESTAMP | TIMESTAMP(6) | DATETIME(3) ON UPDATE CURRENT_TIMESTAMP(3)", oddDates),
		append(typesOf("TIME | TIME(6)", "0 | '-838:59:59' | '838:59:59' | '-00:00:00.000001' | '24:00:00' | '-00:00:01.5'"),
			typesOf("YEAR", "0 | '0' | 1901 | 2155 | 70")...),
		typesOf("CHAR(4) $collation | CHAR(0) | VARCHAR(30) $collation | VARCHAR(9) | NCHAR(3)", oddStrings),
		typesOf("TINYTEXT $collation | TEXT $collation | MEDIUMTEXT $collation | LONGTEXT", oddStrings),
		typesOf("BINARY(3) | VARBINARY(9) | TINYBLOB | BLOB | MEDIUMBLOB | LONGBLOB", oddBytes),
		typesOf(`ENUM('👍','👎','?') COLLATE utf8mb4_bin | ENUM('2','1','0') | ENUM('','a''b','c\\,)') | ENUM('é','b','c') $collation | `+
			`ENUM(0xff,0xfe01,'a') CHARSET binary | ENUM(0x8790,0x815f,'a') CHARSET cp932 | ENUM('👍','a','b') CHARSET utf16`,
			"1 | 2 | 3 | 1 | 2 | 3 | 1 | 2 | 3 | 0"),
		typesOf("SET('🔥','🙂','?') COLLATE utf8mb4_bin | SET('4','2','1') | SET('é','b') $collation | SET("+strings.Join(members, ",")+")",
			"0 | 1 | 2 | 3 | 5 | ~0 | 1 << 63"),
		typesOf("JSON", `'null' | '""' | '1' | '1.0' | '{"b": 1,  "a": [], "a": "😀"}' | '[18446744073709551615, -0.0, 1e308]' | `+
			`'"\\u0000"' | 'true' | '{}' | JSON_ARRAY(0.1e0 + 0.2e0) | JSON_ARRAY(1.10, DATE '2020-01-01')`),
		spatialTypes(mariaDB),
	}
	if mariaDB {
		own := typesOf("UUID", "REPEAT('0', 32) | REPEAT('f', 32) | '123e4567-e89b-12d3-a456-426655440000'")
		own = append(own, typesOf("INET6", "'::' | '::ffff:1.2.3.4' | '2001:db8::ff00:1'")...)
		own = append(own, typesOf("INET4", "'0.0.0.0' | '255.255.255.255' | '10.0.0.1'")...)
		families = append(families, append(own, typesOf("TEXT COMPRESSED | VARBINARY(300) COMPRESSED", oddStrings)...))
	}
	if vectors {
		families = append(families, typesOf("VECTOR(2)", "x'0000000000000000' | x'0000803f00000080' | x'0100000000000040'"))
	}
	return families
}
