package jsonfile

const MaxCommentedSize = maxCommentedSize
