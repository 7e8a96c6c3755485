package codes

import "ha/coded"

var notifyCodes = []Code{
	{coded.CodeNotify, "Notifications cannot be delivered (`[notify]`).", "Fix the cause given in the message, then test on that host: `ha config notify-test`. The agent retries for an hour."},
	{coded.CodeFailover, "The primary failed and was replaced. Only [notifications](../guides/monitoring.md) have this code.", "`ha events` shows why. Check that the former primary has rejoined: `ha status`."},
	{coded.CodeSwitchover, "The primary was changed on request. Only [notifications](../guides/monitoring.md) have this code.", ""},
}
