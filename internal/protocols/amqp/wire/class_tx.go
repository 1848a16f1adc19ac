package wire

// TxSelect makes the channel transactional.
type TxSelect struct{}

func (*TxSelect) ID() MethodID  { return IDTxSelect }
func (*TxSelect) fields(*codec) {}

// TxSelectOK answers [TxSelect].
type TxSelectOK struct{}

func (*TxSelectOK) ID() MethodID  { return IDTxSelectOK }
func (*TxSelectOK) fields(*codec) {}

// TxCommit applies the channel's publishes and acknowledgements.
type TxCommit struct{}

func (*TxCommit) ID() MethodID  { return IDTxCommit }
func (*TxCommit) fields(*codec) {}

// TxCommitOK answers [TxCommit].
type TxCommitOK struct{}

func (*TxCommitOK) ID() MethodID  { return IDTxCommitOK }
func (*TxCommitOK) fields(*codec) {}

// TxRollback discards the channel's publishes and acknowledgements.
type TxRollback struct{}

func (*TxRollback) ID() MethodID  { return IDTxRollback }
func (*TxRollback) fields(*codec) {}

// TxRollbackOK answers [TxRollback].
type TxRollbackOK struct{}

func (*TxRollbackOK) ID() MethodID  { return IDTxRollbackOK }
func (*TxRollbackOK) fields(*codec) {}
