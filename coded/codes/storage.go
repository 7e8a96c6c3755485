package codes

import "ha/coded"

var storageCodes = []Code{
	{coded.CodeKeyring, "A backup is encrypted with keys that this host's keyring lacks.", "Load a keyring in mysqld's configuration, and copy or migrate the donor's keys into it. See docs/guides/security.md#encryption-at-rest."},
	{coded.CodeClearCopy, "The binary log is encrypted, but `ha` stores unencrypted copies of it.", "Put the listed locations on encrypted storage, or stop using them: remove `[archive]`, and run `ha config set acks_by=mysqld`. See docs/guides/security.md#encryption-at-rest."},
	{coded.CodeTablespace, "mysqld has started without some tablespaces: their files are missing or damaged, or the keyring lacks their key. Those tables cannot be read there, and a copy or backup of this server lacks them.", "Put the files or the keyring back and run `ha mysqld restart NODE`, or run `ha rebuild --node NODE --from best`; on the primary, switch over first. If no server has the table, restore or drop it."},
}
