package sqlscan

import "testing"

func TestCounters(t *testing.T) {
	for want, statements := range map[Flags][]string{
		ReadsCounters: {"SHOW STATUS", "show local status like 'Handler%'", "SHOW /*!50002 SESSION */ STATUS WHERE Value > 0",
			"SHOW STATUS WHERE Variable_name = 'Uptime' OR 1", "SELECT * FROM `performance_schema`.`session_status`"},
		ResetsCounters: {"FLUSH STATUS", "FLUSH LOCAL STATUS"},
		0: {"SHOW GLOBAL STATUS", "SHOW /*!50002 GLOBAL */ STATUS", "SHOW TABLE STATUS", "SHOW STATUS LIKE 'Ssl_cipher'",
			"SHOW SESSION STATUS WHERE Variable_name = 'Uptime'", "SELECT session_status FROM app.session_status", "FLUSH TABLES status"},
	} {
		for _, sql := range statements {
			if got := Scan([]byte(sql), Mode{}).Flags & (ReadsCounters | ResetsCounters); got != want {
				t.Errorf("%s: got the flags %b, want %b", sql, got, want)
			}
		}
	}
}
