package codes

import "ha/coded"

var notifyCodes = []Code{
	{coded.CodeNotify, "People cannot be told of what happens (`[notify]`).", "Fix what the text names, then try it on that host: `ha config notify-test`. The agent goes on trying for an hour."},
	{coded.CodeFailover, "The primary failed and was replaced. Only [notifications](NOTIFY.md) have this code.", "`ha events` says why. See that the former primary is back: `ha status`."},
	{coded.CodeSwitchover, "The primary was changed because somebody asked for it. Only [notifications](NOTIFY.md) have this code.", ""},
}
