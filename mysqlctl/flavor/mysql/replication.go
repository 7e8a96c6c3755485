package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"ha/mysqlctl/flavor"
)

type replicationPart struct{ dialect }

func (d replicationPart) StartReplica(t flavor.Threads) string { return d.start(t) }

func (d replicationPart) StopReplica(t flavor.Threads) string {
	return "STOP " + d.replicaWord() + threadWords[t]
}

func (d replicationPart) ResetReplica() string { return "RESET " + d.replicaWord() + " ALL" }

func (d replicationPart) CreateChannel(src flavor.Source, verify *flavor.TLS) string {
	return d.changeSource(withTLS(append(receiverOptions(src), assignment{"AUTO_POSITION", "1"}), verify)...)
}

func (d replicationPart) RepointChannel(src flavor.Source, verify *flavor.TLS) string {
	return d.changeSource(withTLS(receiverOptions(src), verify)...)
}

func (replicationPart) ApplyRelayLog(flavor.RelayPosition) []string { return nil }

func (replicationPart) ResumeByGTID(context.Context, flavor.Querier) ([]string, error) {
	return nil, nil
}

func (replicationPart) ClearSkipCounter() []string { return nil }

func (replicationPart) PositionTable() string { return "" }

// receiverOptions returns the options of CHANGE REPLICATION SOURCE that may be changed while the applier runs.
func receiverOptions(src flavor.Source) []assignment {
	return []assignment{
		{"HOST", flavor.Quote(src.Host)}, {"PORT", strconv.Itoa(src.Port)},
		{"USER", flavor.Quote(src.User)}, {"PASSWORD", flavor.Quote(src.Password)},
		{"SSL", flavor.Bit(!src.NoTLS)}, {"GET_PUBLIC_KEY", "1"},
		{"HEARTBEAT_PERIOD", strconv.FormatFloat(src.HeartbeatPeriod().Seconds(), 'f', 3, 64)},
		{"CONNECT_RETRY", "1"}, {"RETRY_COUNT", strconv.Itoa(math.MaxInt32)},
	}
}

func withTLS(options []assignment, t *flavor.TLS) []assignment {
	if t == nil {
		return options
	}
	return override(options,
		[]assignment{{"SSL", flavor.Bit(t.Enabled)}, {"SSL_CA", flavor.Quote(t.CAFile)}, {"SSL_VERIFY_SERVER_CERT", flavor.Bit(t.VerifyName)}})
}

// override appends more to options, and removes the earlier options of the same names.
func override(options, more []assignment) []assignment {
	return append(slices.DeleteFunc(options, func(o assignment) bool {
		return slices.ContainsFunc(more, func(p assignment) bool { return p.name == o.name })
	}), more...)
}

// extraChannelOptions are the options in Source.Also, with their columns in mysql.slave_master_info.
var extraChannelOptions = []struct {
	column, name string
	number       bool
}{
	{"Ssl_ca", "SSL_CA", false}, {"Ssl_capath", "SSL_CAPATH", false}, {"Ssl_cert", "SSL_CERT", false}, {"Ssl_key", "SSL_KEY", false},
	{"Ssl_cipher", "SSL_CIPHER", false}, {"Ssl_crl", "SSL_CRL", false}, {"Ssl_crlpath", "SSL_CRLPATH", false}, {"Tls_version", "TLS_VERSION", false},
	{"Ssl_verify_server_cert", "SSL_VERIFY_SERVER_CERT", true},
	{"Heartbeat", "HEARTBEAT_PERIOD", true}, {"Connect_retry", "CONNECT_RETRY", true}, {"Retry_count", "RETRY_COUNT", true},
}

func (replicationPart) SavedSource(ctx context.Context, q flavor.Querier) (src flavor.Source, autoPosition bool, err error) {
	var tls bool
	err = q.One(ctx, []any{&src.Host, &src.Port, &src.User, &src.Password, &tls, &autoPosition},
		"SELECT Host, Port, User_name, User_password, Enabled_ssl, Enabled_auto_position FROM mysql.slave_master_info WHERE Channel_name = ''")
	if err != nil {
		return src, false, fmt.Errorf("read the replica's source: %w", err)
	}
	src.NoTLS = !tls
	src.Also = map[string]string{}
	for _, o := range extraChannelOptions {
		var value sql.NullString
		if err := q.One(ctx, []any{&value}, "SELECT "+o.column+" FROM mysql.slave_master_info WHERE Channel_name = ''"); err != nil {
			return src, false, fmt.Errorf("read the replica's channel options: %w", err)
		}
		if value.String != "" {
			src.Also[o.name] = value.String
		}
	}
	return src, autoPosition, nil
}

func (d replicationPart) RestoreChannel(src flavor.Source) string {
	saved := []assignment{{"AUTO_POSITION", "1"}}
	for _, o := range extraChannelOptions {
		value, kept := src.Also[o.name]
		switch {
		case src.Also == nil: // an older agent saved this source without the extra options
		case !o.number:
			saved = append(saved, assignment{o.name, flavor.Quote(value)})
		case kept:
			saved = append(saved, assignment{o.name, value})
		}
	}
	return d.changeSource(override(receiverOptions(src), saved)...)
}

func (replicationPart) Channel(ctx context.Context, q flavor.Querier) (flavor.Channel, error) {
	var c flavor.Channel
	var ssl, named, state string
	err := q.One(ctx, []any{&c.Host, &c.Port, &ssl, &c.TLS.CAFile, &named, &state, &c.Error.Number, &c.Error.Text}, `SELECT c.HOST, c.PORT, c.SSL_ALLOWED, c.SSL_CA_FILE, c.SSL_VERIFY_SERVER_CERTIFICATE, s.SERVICE_STATE, s.LAST_ERROR_NUMBER, s.LAST_ERROR_MESSAGE
 FROM performance_schema.replication_connection_configuration c JOIN performance_schema.replication_connection_status s USING (CHANNEL_NAME) WHERE CHANNEL_NAME = ''`)
	if errors.Is(err, sql.ErrNoRows) {
		return flavor.Channel{}, nil
	}
	c.TLS.Enabled = ssl == "YES"
	c.TLS.VerifyName = named == "YES"
	c.Connecting = state == "CONNECTING"
	return c, err
}

func (d replicationPart) Receiver(ctx context.Context, q flavor.Querier) (flavor.Receiver, error) {
	all, err := flavor.Collect(ctx, q, func(rows *sql.Rows, r *flavor.Receiver) error {
		var status sql.NullString
		err := rows.Scan(&r.State, &r.Error.Number, &r.Error.Text, &status)
		r.Acks = flavor.IsOn(status.String)
		return err
	}, `SELECT SERVICE_STATE, LAST_ERROR_NUMBER, LAST_ERROR_MESSAGE,
 IF(SERVICE_STATE = 'ON', (SELECT VARIABLE_VALUE FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Rpl_semi_sync_`+d.replica+`_status'), NULL)
 FROM performance_schema.replication_connection_status`)
	if len(all) == 0 {
		return flavor.Receiver{}, err
	}
	return all[0], err
}

func (replicationPart) InUnsafeHandshake(ctx context.Context, q flavor.Querier) (bool, error) {
	ids, err := flavor.Collect(ctx, q, func(rows *sql.Rows, id *uint64) error { return rows.Scan(id) },
		`SELECT THREAD_ID FROM performance_schema.threads WHERE NAME IN ('thread/sql/replica_io', 'thread/sql/slave_io')
 AND SUBSTRING_INDEX(PROCESSLIST_STATE, ' ', 1) IN ('Connecting', 'Checking', 'Registering', 'Requesting')`)
	return len(ids) > 0, err
}
