package codes

var fitnessCodes = []Code{}
