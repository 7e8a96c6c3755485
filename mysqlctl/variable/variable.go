// Package variable says what each system variable of MySQL and MariaDB belongs to: the data, the application, the host
// or ha. That decides which values travel with the data, and which ones users may set.
//
// data.go, application.go, host.go and managed.go are the table. Names are those of SHOW VARIABLES, or of the option
// if there is no variable.
package variable

import (
	"cmp"
	"slices"
	"strings"
)

// Class is what a variable belongs to.
type Class int

// The classes. A variable of a plugin, or of a server that ha was not tested with, may be Unknown.
const (
	Unknown Class = iota
	// Data variables decide how files are read, or what a logged statement creates.
	Data
	// Application variables change what clients may do, or which results they get.
	Application
	// Host variables name files, size buffers or tune the server. They may differ between hosts.
	Host
	// Managed variables are set by ha, or must keep their default.
	Managed
)

var classes = func() map[string]Class {
	all := map[string]Class{}
	add := func(class Class, names ...string) {
		for _, name := range names {
			if other := all[name]; other != Unknown && other != class {
				panic("variable " + name + " has two classes")
			}
			all[name] = class
		}
	}
	add(Data, Fixed()...)
	add(Data, tableOptions...)
	for name := range lenient {
		add(Data, name)
	}
	add(Application, application...)
	add(Application, optionsOnly...)
	add(Host, host...)
	for _, reasons := range []map[string]string{overridden, reserved} {
		for name := range reasons {
			add(Managed, name)
		}
	}
	return all
}()

// ClassOf returns the class of a variable or an option.
func ClassOf(name string) Class {
	if class, listed := classes[name]; listed {
		return class
	}
	inFamily := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	switch {
	case inFamily(semiSyncPrefix):
		return Managed
	case slices.ContainsFunc(applicationExtensions, inFamily):
		return Application
	case slices.ContainsFunc(hostFamilies, inFamily):
		return Host
	}
	return Unknown
}

// Travels reports whether every server with these data should have the same value.
func Travels(name string) bool {
	class := ClassOf(name)
	return class == Data || class == Application
}

// MayBeMissing reports whether a server may lack an option that others of its cluster have: that of a plugin or component,
// which a new server gets only with its data, or one that later versions have dropped.
func MayBeMissing(name string) bool {
	ofExtension := slices.ContainsFunc(applicationExtensions, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	return ofExtension || ClassOf(name) == Unknown || slices.Contains(optionsOnly, name)
}

// optionNames has the variables whose option has another name.
var optionNames = map[string]string{
	"time_zone":      "default_time_zone",
	"tx_isolation":   "transaction_isolation", // MariaDB before 11.1
	"storage_engine": "default_storage_engine",
}

// Option returns the name of the option that sets a variable.
func Option(name string) string { return cmp.Or(optionNames[name], name) }

// SetBy returns the variables that an option may set. A server has at least one of them, and the first that it has is
// the right one. There is none for an option that only the command line knows.
func SetBy(option string) []string {
	switch {
	case slices.Contains(optionsOnly, option):
		return nil
	case option == "default_time_zone":
		return []string{"time_zone"}
	case option == "transaction_isolation":
		return []string{option, "tx_isolation"}
	}
	return []string{option}
}

// DefaultWithoutOption returns the default of a variable that only SET can change, and "" for any other.
func DefaultWithoutOption(name string) string { return setOnly[name] }
