package codes

import "ha/coded"

var cutoverCodes = []Code{
	{coded.CodeDataDiffer, "`ha cutover`: the data of the node that would become the primary differs from the external source.", "The source has the correct data. Repair the replica or set it up again; `ha verify --data --user ACCOUNT` lists the differences."},
	{coded.CodeSettingsLost, "`ha takeover`, `ha cutover`: a setting, a login or the state of an event would not be preserved.", "Do what the message says. `--discard NAME` accepts the loss of one setting."},
}
