package mariadb

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ha/mysqlctl/flavor"
)

type replication struct{}

var threadWords = map[flavor.Threads]string{flavor.ReceiverThread: " IO_THREAD", flavor.ApplierThread: " SQL_THREAD"}

// StartReplica discards the relay log if both threads are stopped: see [flavor.RelayLog].
func (replication) StartReplica(t flavor.Threads) string { return "START SLAVE" + threadWords[t] }

func (replication) StopReplica(t flavor.Threads) string {
	if t == flavor.ApplierThread {
		return "STOP SLAVE SQL_THREAD"
	}
	// A server that ha did not start has a longer timeout.
	return "SET GLOBAL " + killTimeout + " = 1; STOP SLAVE" + threadWords[t]
}

func (replication) ResetReplica() string { return "RESET SLAVE ALL" }

func (replication) CreateChannel(src flavor.Source, verify *flavor.TLS) string {
	return changeMaster(receiverOptions(src, verify))
}

func (r replication) RepointChannel(src flavor.Source, verify *flavor.TLS) string {
	return r.CreateChannel(src, verify)
}

// receiverOptions returns options of CHANGE MASTER, without their prefix MASTER_. A change of the host resets the
// heartbeat period, so it is always given.
func receiverOptions(src flavor.Source, verify *flavor.TLS) map[string]string {
	options := map[string]string{
		"HOST": flavor.Quote(src.Host), "PORT": strconv.Itoa(src.Port),
		"USER": flavor.Quote(src.User), "PASSWORD": flavor.Quote(src.Password),
		"SSL": flavor.Bit(!src.NoTLS), "SSL_VERIFY_SERVER_CERT": "0",
		"HEARTBEAT_PERIOD": strconv.FormatFloat(src.HeartbeatPeriod().Seconds(), 'f', 3, 64),
		"CONNECT_RETRY":    "1", "USE_GTID": "slave_pos",
	}
	if verify != nil {
		options["SSL"], options["SSL_CA"], options["SSL_VERIFY_SERVER_CERT"] = flavor.Bit(verify.Enabled), flavor.Quote(verify.CAFile), flavor.Bit(verify.VerifyName)
	}
	return options
}

func changeMaster(options map[string]string) string {
	var set []string
	for _, name := range slices.Sorted(maps.Keys(options)) {
		set = append(set, "MASTER_"+name+"="+options[name])
	}
	return "CHANGE MASTER TO " + strings.Join(set, ", ")
}

// textOptions and numberOptions map the options in Source.Also to their columns in showChannels.
var (
	textOptions = map[string]string{
		"SSL_CA": "Source_SSL_CA_File", "SSL_CAPATH": "Source_SSL_CA_Path", "SSL_CERT": "Source_SSL_Cert", "SSL_KEY": "Source_SSL_Key",
		"SSL_CIPHER": "Source_SSL_Cipher", "SSL_CRL": "Source_SSL_Crl", "SSL_CRLPATH": "Source_SSL_Crlpath",
	}
	numberOptions = map[string]string{"HEARTBEAT_PERIOD": "Replica_heartbeat_period", "CONNECT_RETRY": "Connect_Retry"}
)

// defaultChannel returns the status of the channel without a name, or nil if there is none.
func defaultChannel(ctx context.Context, q flavor.Querier) (flavor.Row, error) {
	sets, err := q.Sets(ctx, showChannels)
	for _, c := range sets["replica"] {
		if c["Connection_name"] == "" {
			return c, err
		}
	}
	return nil, err
}

// SavedSource always reports auto-positioning, because MariaDB gives every transaction a GTID.
func (replication) SavedSource(ctx context.Context, q flavor.Querier) (flavor.Source, bool, error) {
	c, err := defaultChannel(ctx, q)
	if err == nil && c == nil {
		err = sql.ErrNoRows
	}
	if err != nil {
		return flavor.Source{}, false, fmt.Errorf("read the replica's source: %w", err)
	}
	src := flavor.Source{
		Host: c["Source_Host"], Port: int(flavor.Number(c["Source_Port"])), User: c["Source_User"], NoTLS: c["Source_SSL_Allowed"] != "Yes",
		Also: map[string]string{"SSL_VERIFY_SERVER_CERT": flavor.Bit(c["Source_SSL_Verify_Server_Cert"] == "Yes")},
	}
	for _, columns := range []map[string]string{textOptions, numberOptions} {
		for name, column := range columns {
			if c[column] != "" {
				src.Also[name] = c[column]
			}
		}
	}
	src.Password, err = savedPassword(ctx, q)
	return src, true, err
}

// savedPassword reads the channel's password from master.info, because no statement shows it.
func savedPassword(ctx context.Context, q flavor.Querier) (string, error) {
	const passwordLine = 5
	var dataDir string
	if err := q.One(ctx, []any{&dataDir}, "SELECT @@global.datadir"); err != nil {
		return "", err
	}
	name := filepath.Join(dataDir, "master.info")
	text, err := os.ReadFile(name)
	if err != nil {
		return "", fmt.Errorf("read the replica's password: %w", err)
	}
	lines := strings.Split(string(text), "\n")
	if len(lines) <= passwordLine {
		return "", fmt.Errorf("read the replica's password: %s is incomplete", name)
	}
	return lines[passwordLine], nil
}

func (replication) RestoreChannel(src flavor.Source) string {
	options := receiverOptions(src, nil)
	maps.Copy(options, src.Also)
	for name := range textOptions {
		options[name] = flavor.Quote(src.Also[name])
	}
	return changeMaster(options)
}

func (replication) Channel(ctx context.Context, q flavor.Querier) (flavor.Channel, error) {
	c, err := defaultChannel(ctx, q)
	if c == nil {
		return flavor.Channel{}, err
	}
	r := flavor.ReplicaStatusOf(c)
	return flavor.Channel{
		Host: r.SourceHost, Port: r.SourcePort, Connecting: ioState(c) == "Connecting", Error: r.IOError,
		TLS: flavor.TLS{Enabled: c["Source_SSL_Allowed"] == "Yes", CAFile: c["Source_SSL_CA_File"], VerifyName: c["Source_SSL_Verify_Server_Cert"] == "Yes"},
	}, err
}

var receiverStates = map[string]string{"Yes": "ON", "No": "OFF", "Connecting": "CONNECTING"}

func (replication) Receiver(ctx context.Context, q flavor.Querier) (flavor.Receiver, error) {
	sets, err := readSets(ctx, q, showChannels+"; "+showStatus)
	if len(sets["replica"]) == 0 {
		return flavor.Receiver{}, err
	}
	c := sets["replica"][0]
	state := receiverStates[ioState(c)]
	acks := state == "ON" && flavor.IsOn(flavor.Globals(sets, nil)["rpl_semi_sync_slave_status"])
	return flavor.Receiver{State: state, Acks: acks, Error: flavor.ReplicaStatusOf(c).IOError}, nil
}

func (replication) InUnsafeHandshake(context.Context, flavor.Querier) (bool, error) {
	return false, nil
}
