package codes

import "ha/coded"

var verdictCodes = []Code{
	{coded.CodeNoFailover, "Nobody would take over if the primary's host were lost now: too few votes would be left, or too few ackers could answer. It is shown only if no other issue degrades the cluster.", "Follow `next:` in the status. `ha explain` says more."},
	{coded.CodeFailoverBlocked, "The primary has failed, and no node that has every acknowledged row can be promoted. Waiting does not help.", "Repair the node that the text names, or bring the former primary back. `ha failover --allow-data-loss --dry-run` says what going on without them would lose."},
	{coded.CodeProblem, "An agent reports a problem without a code.", "See the log of the agent on NODE."},
}
