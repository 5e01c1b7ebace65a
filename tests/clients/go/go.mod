module walk

go 1.27

require github.com/ogen-go/ogen v1.27.0
