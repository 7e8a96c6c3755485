package packages_test

import (
	"strings"
	"testing"

	"ha/lab/hosts/hoststest"
)

// The router works under the restrictions of its unit, and the package never interrupts it.
//
//ha:run mysql-9=release alone needs=packages -root=$DEPS/packages/root
func TestRouterUnit(t *testing.T) {
	mysqld(t)
	packages := *built + "/0.0.1"
	if *built == "" {
		packages = build(t, "../..", "0.0.1")
	}
	h := newHost(t, hoststest.NewNetwork(t), "app", "10.0.0.1")
	h.upload(packages)
	h.Exec("dpkg -i /root/0.0.1.deb")
	h.says("disabled", "! systemctl is-enabled ha-router")
	if out := h.Exec("systemd-analyze verify --man=no ha-router.service"); out != "" {
		t.Errorf("systemd objects to the unit: %s", out)
	}
	h.Write("/etc/ha/ha.toml", "listen = '10.0.0.1'\nsecret_file = '/etc/ha/secret'\n[mysql]\ndata_dir = '/var/lib/mysql'\n")
	h.Exec("umask 077; ha keygen >/etc/ha/secret && systemctl start ha")
	h.healthy()
	h.Exec(`mysql -S "$(find /run /var/lib -name 'mysql*.sock' ! -name 'mysqlx*' | head -n 1)" -e "CREATE USER shop IDENTIFIED BY 'shop'"`)

	h.Exec("umask 077; ha router credential >/etc/ha/router.credential")
	h.Write("/etc/ha/router.env", "HA_ROUTER_AGENT=10.0.0.1\nHA_ROUTER_LISTEN=127.0.0.1:6446,/run/ha-router/mysql.sock\n")
	h.Exec("systemctl enable --now ha-router || { journalctl --no-pager -u ha-router; false; }")
	for _, address := range []string{"-h 127.0.0.1 -P 6446", "-S /run/ha-router/mysql.sock"} {
		h.says("shop@%", "setpriv --reuid nobody mysql -ushop -pshop -e 'SELECT CURRENT_USER()' "+address)
	}
	h.until("the router has stored its state", stepTimeout, func() bool {
		_, err := h.Try("test -s /var/lib/ha-router/router.json")
		return err == nil
	})
	const mainPID = "systemctl show --value -p MainPID ha-router"
	pid := h.Exec(mainPID)
	if h.Exec("ps -o uid= -p "+pid) == "0" {
		t.Error("the router runs as root")
	}

	h.says("the router was not restarted", "dpkg -i /root/0.0.1.deb")
	if out, err := h.Try("dpkg -r ha"); err == nil || !strings.Contains(out, "Stop it first") {
		t.Errorf("removal with a running router: %v: %s", err, out)
	}
	if h.Exec(mainPID) != pid {
		t.Error("the package interrupted the router")
	}
	h.says("success", "systemctl stop ha-router && systemctl show --value -p Result ha-router")
}
