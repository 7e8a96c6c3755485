package mysqlctl

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
)

// ErrNoGTIDs is that the source of a replica gives its transactions no GTIDs.
var ErrNoGTIDs = errors.New("the source gives its transactions no GTIDs")

// alsoKept are further options of a channel, as the server's table and CHANGE REPLICATION SOURCE
// name them.
var alsoKept = []struct {
	column, name string
	number       bool
}{
	{"Ssl_ca", "SSL_CA", false}, {"Ssl_capath", "SSL_CAPATH", false}, {"Ssl_cert", "SSL_CERT", false}, {"Ssl_key", "SSL_KEY", false},
	{"Ssl_cipher", "SSL_CIPHER", false}, {"Ssl_crl", "SSL_CRL", false}, {"Ssl_crlpath", "SSL_CRLPATH", false}, {"Tls_version", "TLS_VERSION", false},
	{"Ssl_verify_server_cert", "SSL_VERIFY_SERVER_CERT", true},
	{"Heartbeat", "HEARTBEAT_PERIOD", true}, {"Connect_retry", "CONNECT_RETRY", true}, {"Retry_count", "RETRY_COUNT", true},
}

// asBefore are the options of a channel that a person has set up.
func (src Source) asBefore() []option {
	options := []option{{"AUTO_POSITION", "1"}}
	for _, o := range alsoKept {
		value, kept := src.Also[o.name]
		switch {
		case src.Also == nil: // noted by an agent that did not keep them
		case !o.number:
			options = append(options, option{o.name, quote(value)})
		case kept:
			options = append(options, option{o.name, value})
		}
	}
	ours := src.receiverOptions()
	return append(slices.DeleteFunc(ours, func(o option) bool {
		return slices.ContainsFunc(options, func(p option) bool { return p.name == o.name })
	}), options...)
}

// Origin gives the source that this server replicates from, with the account that it does so
// with: they are in the server's own tables.
func (s *Server) Origin(ctx context.Context) (Source, error) {
	var src Source
	var tls, autoPosition bool
	err := s.readOne(ctx, []any{&src.Host, &src.Port, &src.User, &src.Password, &tls, &autoPosition},
		"SELECT Host, Port, User_name, User_password, Enabled_ssl, Enabled_auto_position FROM mysql.slave_master_info WHERE Channel_name = ''")
	if err != nil {
		return src, fmt.Errorf("read where this replica replicates from: %w", err)
	}
	src.NoTLS = !tls
	src.Also = map[string]string{}
	for _, o := range alsoKept {
		var value sql.NullString
		if err := s.readOne(ctx, []any{&value}, "SELECT "+o.column+" FROM mysql.slave_master_info WHERE Channel_name = ''"); err != nil {
			return src, fmt.Errorf("read how this replica replicates: %w", err)
		}
		if value.String != "" {
			src.Also[o.name] = value.String
		}
	}
	if autoPosition { // it works with GTIDs only
		return src, nil
	}
	return src, s.sourceHasGTIDs(ctx, src)
}

// sourceHasGTIDs asks the source. If that does not answer, a transaction of another server here
// is taken as proof.
func (s *Server) sourceHasGTIDs(ctx context.Context, src Source) error {
	has := false
	f, err := ConnectForeign(ctx, src)
	if err == nil {
		defer f.Close()
		err = f.conn.QueryRowContext(ctx, "SELECT @@GLOBAL.gtid_mode = 'ON'").Scan(&has)
	} else {
		var st Status
		st, err = s.Status(ctx)
		has = !st.Executed.Minus(st.Executed.Only(st.ServerUUID)).IsEmpty()
	}
	switch {
	case err != nil:
		return fmt.Errorf("find out whether the source has GTIDs: %w", err)
	case !has:
		return ErrNoGTIDs
	}
	return nil
}

// Rejoin leads the server to a source by an account of its own, as before an agent came. Its
// receiver starts when the server is started the next time.
func (s *Server) Rejoin(ctx context.Context, src Source) error {
	d, err := s.dialect()
	if err != nil {
		return err
	}
	for _, statement := range []string{"STOP " + d.replicaWord(), d.changeSource(src.asBefore()...)} {
		if err := s.execWhole(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}
