package codes

import "ha/coded"

var backupCodes = []Code{
	{coded.CodeBackupFailed, "A scheduled backup, its copy to the object store or the deletion of old ones failed. The agent tries again.", "Fix the cause given in the message, such as a full or unmounted disk or the object store. If no node is available for a backup, the backup is taken as soon as a node becomes available."},
	{coded.CodeBackupOld, "Two scheduled backups in a row were missed, or the latest backup cannot be restored up to the present. The message gives the reason.", "See `HA-BACKUP-FAILED`, if it is also reported, and the log of the agent on NODE."},
	{coded.CodeBackupUnverified, "A backup failed its restore test on a temporary server.", "If the message says that the backup is damaged, check the disk and remove the backup: a new one is taken immediately. Otherwise follow the advice in the message."},
	{coded.CodeNoBackup, "No backup can be restored to that point in time.", "`ha backup list` shows the time ranges that can be restored."},
}
