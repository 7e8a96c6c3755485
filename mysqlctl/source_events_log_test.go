package mysqlctl

import "testing"

func TestEventStateFromStatements(t *testing.T) {
	const create = "CREATE DEFINER=`a``b`@`%` EVENT e ON SCHEDULE EVERY 1 DAY "
	for _, c := range []struct {
		want       string
		statements []string // one second apart; the event was created by the first and altered by the last
	}{
		{"enabled", []string{create + "DO ALTER EVENT e DISABLE"}},
		{"enabled", []string{create + "COMMENT 'disable' DO DO 1"}},
		{"disabled", []string{create + "ON COMPLETION NOT PRESERVE DISABLE DO DO 1"}},
		{"disabled", []string{`CREATE DEFINER='o\'x'@h EVENT e ON SCHEDULE EVERY 2--1 DAY /*M!100100 DISABLE */ DO DO 1`}},
		{"disabled", []string{"/*!50106 CREATE*/ /*!50117 DEFINER=event@localhost*/ /*!50106 EVENT `e` ON SCHEDULE EVERY 1 DAY DISABLE ON SLAVE DO DO 1 */"}},
		{"disabled", []string{create + "DO DO 1", "/* x */ alter definer = current_user() event `app`.E -- enable\n disable"}},
		{"disabled", []string{create + "DISABLE DO DO 1", "ALTER EVENT e COMMENT 'enable'"}},
		{"enabled", []string{"ALTER EVENT app.enable ENABLE", `ALTER EVENT "enable" RENAME TO app.e`}},
		{"unknown", []string{"ALTER EVENT e ON SCHEDULE EVERY 2 DAY"}},
		{"unknown", []string{"ALTER EVENT other.e ENABLE"}},
		{"unknown", []string{"CREATE TABLE event (e INT)"}},
		{"unknown", []string{create + "DISABLE DO DO 1", "CREATE EVENT IF NOT EXISTS e ON SCHEDULE EVERY 1 DAY DO DO 1"}},
		{"unknown", []string{create + "DO DO 1", "ALTER EVENT `"}},
	} {
		var parsed []eventStatement
		for i, text := range c.statements {
			if st, ok := parseEventStatement("app", text); ok {
				st.at = int64(i + 1)
				parsed = append(parsed, st)
			}
		}
		e := scheduledEvent{eventName: eventName{"app", "e"}, created: 1, altered: int64(len(c.statements))}
		got := "unknown"
		if enabled, known := replayEventStatements(parsed, []scheduledEvent{e}, false)[e.eventName]; known {
			got = map[bool]string{true: "enabled", false: "disabled"}[enabled]
		}
		if got != c.want {
			t.Errorf("%q: %s, want %s", c.statements, got, c.want)
		}
	}
}
