# Run by `make check`. The linter's version is pinned in tools/go.mod.
version: "2"

run:
  timeout: 15m

linters:
  default: none
  enable:
    - depguard
    - errorlint
    - godot
    - govet
    - ineffassign
    - misspell
    - nolintlint
    - revive
    - sloglint
    - staticcheck
    - unused

  settings:
    # The arrows between packages. scripts/layout_test.go checks the same and more, on
    # test files too; here an editor shows a wrong import while it is typed.
    depguard:
      rules:
        raftfsm:
          list-mode: strict
          files: ["**/raftfsm/**", "!$test"]
          allow: [$gostd, ha/coded$, ha/mysqlctl/gtid, ha/internal/size, ha/raftfsm]
          deny:
            - { pkg: os, desc: raftfsm is pure }
            - { pkg: net$, desc: raftfsm is pure }
            - { pkg: net/http, desc: raftfsm is pure }
            - { pkg: math/rand, desc: raftfsm is deterministic }
            - { pkg: crypto/rand, desc: raftfsm is deterministic }
            - { pkg: sync, desc: raftfsm has no goroutines }
            - { pkg: context, desc: raftfsm does not wait }
            - { pkg: log, desc: raftfsm answers why in its Decision }
            - { pkg: runtime, desc: raftfsm is deterministic }
        gtid:
          list-mode: lax
          files: ["**/mysqlctl/gtid/**"]
          deny: [{ pkg: ha/, desc: gtid imports nothing of ours }]
          allow: [ha/mysqlctl/gtid]
        mysqlctl:
          list-mode: lax
          files: ["**/mysqlctl/**", "!**/mysqlctl/gtid/**", "!$test"]
          deny:
            - { pkg: ha/agent, desc: adapters know no one above them }
            - { pkg: ha/raftfsm, desc: adapters know no one above them }
            - { pkg: ha/vip, desc: adapters do not know each other }
            - { pkg: ha/xtra, desc: adapters do not know each other }
            - { pkg: ha/gossip, desc: adapters do not know each other }
        vip:
          list-mode: lax
          files: ["**/vip/**", "!$test"]
          deny: [{ pkg: ha/, desc: vip imports nothing of ours but coded }]
          allow: [ha/vip, ha/coded]
        gossip:
          list-mode: lax
          files: ["**/gossip/**", "!$test"]
          deny: [{ pkg: ha/, desc: gossip imports nothing of ours }]
          allow: [ha/gossip]
        xtra:
          list-mode: lax
          files: ["**/xtra/**", "!$test"]
          deny: [{ pkg: ha/, desc: xtra imports nothing of ours but gtid }]
          allow: [ha/xtra, ha/mysqlctl/gtid]

    godot:
      scope: toplevel

    nolintlint:
      require-explanation: true
      require-specific: true

    revive:
      rules:
        - name: context-as-argument
        - name: error-naming
        - name: error-strings
        - name: errorf
        - name: exported
          arguments: [disableStutteringCheck]
        - name: indent-error-flow
        - name: package-comments
        - name: receiver-naming
        - name: time-naming
        - name: unexported-return

    sloglint:
      no-mixed-args: true
      static-msg: true
      key-naming-case: snake
      forbidden-keys: [time, level, msg, source]

    staticcheck:
      checks: ["all", "-ST1000", "-ST1003", "-ST1016", "-ST1020", "-ST1021", "-ST1022", "-QF*"]

  exclusions:
    generated: lax
    rules:
      - path: _test\.go
        linters: [sloglint]

formatters:
  enable: [gofmt, goimports]
  settings:
    goimports:
      local-prefixes: [ha/]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
