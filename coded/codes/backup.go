package codes

import "ha/coded"

var backupCodes = []Code{
	{coded.CodeBackupFailed, "A scheduled backup, its copy to the object store or the deletion of old ones failed. The agent tries again.", "Fix what the text names, such as a full or unmounted disk or the object store. If no node can give a backup, one is taken as soon as a node can."},
	{coded.CodeBackupOld, "No scheduled backup was taken for two of its times, or the last one cannot restore the present: the text says why.", "See `HA-BACKUP-FAILED`, if it is there too, and the log of the agent on NODE."},
	{coded.CodeBackupUnverified, "A backup could not be restored on a throw-away server.", "If the text says that it is damaged, check the disk and remove that backup: another one is taken at once. Else do what the text says."},
	{coded.CodeNoBackup, "No backup can be restored to that moment.", "`ha backup list` shows from when to when any moment can be restored."},
}
