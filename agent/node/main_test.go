package node

import (
	"testing"

	"go.uber.org/goleak"
)

//ha:package mysql=test mariadb=long mysql-9=release

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
