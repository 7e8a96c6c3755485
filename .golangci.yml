# Run by `make check`. The linter's version is pinned in scripts/tools/go.mod.
version: "2"

run:
  timeout: 15m

linters:
  default: none
  enable:
    - depguard
    - errcheck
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
    # Lets an editor flag an impure import in raftfsm. scripts/layout_test.go checks all imports.
    depguard:
      rules:
        raftfsm:
          list-mode: strict
          files: ["**/raftfsm/**", "!$test"]
          allow: [$gostd, ha/internal/coded$, ha/internal/history, ha/mysqlctl/gtid, ha/internal/size, ha/raftfsm]
        # A rule of its own, because $gostd would allow subpackages such as os/exec despite the entry for os.
        raftfsm-pure:
          list-mode: lax
          files: ["**/raftfsm/**", "!$test"]
          deny:
            - { pkg: os, desc: raftfsm is pure }
            - { pkg: net$, desc: raftfsm is pure }
            - { pkg: net/http, desc: raftfsm is pure }
            - { pkg: math/rand, desc: raftfsm is deterministic }
            - { pkg: crypto/rand, desc: raftfsm is deterministic }
            - { pkg: sync, desc: raftfsm has no goroutines }
            - { pkg: context, desc: raftfsm does not wait }
            - { pkg: log, desc: raftfsm returns its reasons in a Decision }
            - { pkg: runtime, desc: raftfsm is deterministic }

    # Closing a connection or a result set loses nothing, and a failed write to the terminal cannot be reported.
    errcheck:
      exclude-functions:
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (*database/sql.Conn).Close
        - (*database/sql.DB).Close
        - (*database/sql.Rows).Close
        - (*database/sql.Stmt).Close
        - (*crypto/tls.Conn).Close
        - (io.ReadCloser).Close
        - (net.Conn).Close
        - (net.Listener).Close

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

    # S1005 forbids _ = <-errs, which is how errcheck is told that an error is dropped on purpose.
    staticcheck:
      checks: ["all", "-S1005", "-ST1000", "-ST1003", "-ST1016", "-ST1020", "-ST1021", "-ST1022", "-QF*"]

  exclusions:
    generated: lax
    rules:
      - path: _test\.go
        linters: [sloglint]
      # A deferred call only cleans up. Code that must not lose a write syncs or closes the file explicitly, and checks that.
      - linters: [errcheck]
        source: ^\s*defer (\S+\.Close|os\.Remove|os\.RemoveAll)\(
      # Tests and the lab may ignore a failure to clean up.
      - path: _test\.go|^lab/
        linters: [errcheck]
        text: (\.Close|os\.Remove|os\.RemoveAll)` is not checked

formatters:
  enable: [gofmt, goimports]
  settings:
    goimports:
      local-prefixes: [ha/]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
