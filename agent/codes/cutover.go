package codes

var cutoverCodes = []Code{}
