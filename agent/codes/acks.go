package codes

var acksCodes = []Code{}
