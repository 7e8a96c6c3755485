package mysqlctl

import "context"

// unloadedTablespaces are in the data dictionary, and InnoDB has not loaded them. With
// innodb_validate_tablespace_paths=OFF that is true of every table that was not used yet.
const unloadedTablespaces = `SELECT TABLESPACE_NAME FROM information_schema.FILES WHERE ENGINE = 'InnoDB' AND FILE_TYPE IS NULL
 /*!80021 AND @@global.innodb_validate_tablespace_paths */`

// UnreadableTablespaces names the first few tablespaces whose file is missing or cannot be decrypted;
// "" if there is none. mysqld starts without them, and CLONE leaves them out without an error. One that
// is being created or dropped may be named too. It takes seconds where there are very many tables.
func (s *Server) UnreadableTablespaces(ctx context.Context) (string, error) {
	if d, err := s.dialect(); err != nil || !d.atLeast(8, 0, 14) {
		return "", err
	}
	if names, err := s.names(ctx, unloadedTablespaces); err != nil || len(names) == 0 {
		return "", err
	}
	names, err := s.names(ctx, unloadedTablespaces+` AND CAST(TABLESPACE_NAME AS BINARY) NOT IN
 (SELECT CAST(NAME AS BINARY) FROM information_schema.INNODB_TABLESPACES WHERE STATE = 'discarded') ORDER BY 1`)
	return listed(names), err
}
