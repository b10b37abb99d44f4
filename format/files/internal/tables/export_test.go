package tables

const SampleSize = sampleSize

var IsDecimal = isDecimal
