package check

import (
	"testing"

	"keel/faults/history"
)

func TestGrantsFollowOneAnotherWithGrowingNumbers(t *testing.T) {
	for next, want := range map[history.Hold]Rule{
		{Lock: "a", Since: 31, At: 40, Token: 6, Count: 3}: "",
		{Lock: "b", Since: 20, At: 40, Token: 1, Count: 1}: "",
		{Lock: "a", Since: 29, At: 40, Token: 6, Count: 3}: TwoLockHolders,
		{Lock: "a", Since: 15, At: 16, Token: 6, Count: 3}: TwoLockHolders,
		{Lock: "a", Since: 31, At: 40, Token: 5, Count: 3}: TokenWentBack,
		{Lock: "a", Since: 31, At: 40, Token: 6, Count: 2}: TokenWentBack,
	} {
		checker := New()
		checker.addHold(history.Hold{Lock: "a", Since: 10, At: 11, Token: 5, Count: 2})
		checker.addHold(next)
		checker.addHold(history.Hold{Lock: "a", Since: 10, At: 30, Token: 5, Count: 2})
		checker.checkHolds()
		var got Rule
		for _, violation := range checker.report.Violations {
			got += violation.Rule
		}
		if got != want {
			t.Errorf("%+v: got %q, want %q", next, got, want)
		}
	}
}
