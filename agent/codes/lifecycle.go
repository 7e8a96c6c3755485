package codes

var lifecycleCodes = []Code{}
