package mysqlctl

import (
	"crypto/sha1" //nolint:gosec // what servers before 8.0 store
	"encoding/hex"
	"strings"

	"github.com/pingcap/tidb/pkg/parser/auth"

	"ha/mysqlctl/flavor"
)

// hashedLogin returns an account with its password in the form that the server stores.
func hashedLogin(fl flavor.Flavor, user, password string) flavor.Login {
	if plugin := fl.AuthPlugin(); plugin != flavor.NativePassword {
		return flavor.Login{User: user, Hash: auth.NewHashPassword(password, plugin)}
	}
	first := sha1.Sum([]byte(password)) //nolint:gosec // required by mysql_native_password
	second := sha1.Sum(first[:])        //nolint:gosec // required by mysql_native_password
	return flavor.Login{User: user, Hash: "*" + strings.ToUpper(hex.EncodeToString(second[:]))}
}
