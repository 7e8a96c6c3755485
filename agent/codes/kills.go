package codes

var killsCodes = []Code{}
