package codes

var verdictCodes = []Code{}
