package archtest

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// roleInCode finds the name of a role, or a comparison with one.
var roleInCode = regexp.MustCompile(`\b(broker|admission)\.(Viewer|Developer|Operator|Administrator)\b|Role\.Includes\(|Role [!=]= "(viewer|developer|operator|administrator)"`)

// mayNameRoles are the files in which a role is data, and decides no request.
var mayNameRoles = map[string]string{
	"internal/broker/broker.go":                  "aliases",
	"internal/usecases/access/recover.go":        "makes an administrator",
	"internal/usecases/access/service.go":        "keeps the last administrator",
	"internal/usecases/access/signon.go":         "whether a sign-in lowers a role",
	"internal/usecases/access/tokens.go":         "the default scope",
	"internal/usecases/access/users.go":          "the first user",
	"internal/usecases/approval/resource.go":     "the server's own identity",
	"internal/usecases/deadletters/resendrun.go": "the server's own identity",
}

func checkRoles(shown string, src []byte) []string {
	if isTest(shown) || mayNameRoles[shown] != "" || strings.HasPrefix(shown, "internal/broker/admission/") {
		return nil
	}
	if found := roleInCode.Find(src); found != nil {
		return []string{fmt.Sprintf("%s decides by a role (%s): call Broker.Admit with an action of internal/broker/admission", shown, found)}
	}
	return nil
}

func TestOnlyAdmissionDecidesByRole(t *testing.T) {
	for _, p := range listed {
		for _, name := range p.GoFiles {
			src, err := os.ReadFile(filepath.Join(p.Dir, name))
			require.NoError(t, err)
			report(t, checkRoles(path.Join(p.rel, name), src))
		}
	}
}

func TestRolesRule(t *testing.T) {
	for _, src := range []string{`c.Role == broker.Operator`, `admission.Viewer`, `c.Role.Includes(needed)`, `c.Role != "viewer"`} {
		require.Len(t, checkRoles("internal/x/x.go", []byte(src)), 1, src)
		require.Empty(t, checkRoles("internal/x/x_test.go", []byte(src)), src)
	}
	require.Empty(t, checkRoles("internal/x/x.go", []byte(`b.Admit(c, admission.Operate, on)`)))
}
