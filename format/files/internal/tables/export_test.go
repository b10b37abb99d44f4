package tables

const SampleSize = sampleSize

var ParseDecimal = parseDecimal
