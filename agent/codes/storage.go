package codes

var storageCodes = []Code{}
