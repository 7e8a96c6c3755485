package codes

import "ha/coded"

var verdictCodes = []Code{
	{coded.CodeNoFailover, "No failover would be possible if the primary's host were lost now: too few voters or too few ackers would be left. This code is shown only if no other issue degrades the cluster.", "Follow `next:` in the status. `ha explain` shows details."},
	{coded.CodeFailoverBlocked, "The primary has failed, and no node that has every acknowledged row can be promoted. Waiting does not help.", "Repair the node named in the message, or bring the former primary back. `ha failover --allow-data-loss --dry-run` shows what a failover without those nodes would lose."},
	{coded.CodeProblem, "An agent reports a problem without a code.", "See the log of the agent on NODE."},
}
