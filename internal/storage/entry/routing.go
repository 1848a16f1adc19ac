package entry

// FormatRouting is the data format that exchanges and bindings need. An older release would forward nothing.
const FormatRouting = 19
