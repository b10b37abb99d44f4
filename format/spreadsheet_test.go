package format

import "testing"

func TestIsFormula(t *testing.T) {
	for want, texts := range map[bool][]string{
		true: {
			"=1", "@A1", "-A1", "-2+3+SUM(A1)", "+1+1", "-2*A1", "-2^2", `-1&"x"`, "-1 + 2", "-1e3+1",
			"-5%*2", "-2-3+4", "-2-A1", "-2/$B$2", "-2 - sum(A1)", "-2-cmd|x", "-1:1+cmd|x", "-2\t+SUM(A1)",
		},
		false: {
			"", "-", "2+3", "-5", "-1e+06", "-1.5E-3", "-1,200.50", "-12%", "-9.8 m/s^2", "-3 W/m2", "-5+/-2",
			"+02:00", "-33.9,+18.4", "+1(555)555-0100", "+49 30/5550100", "+1-555-555-0100x12",
			"+1 555 0100 (home)", "+1-800-EXAMPLE", "+15555550100 +15555550101", "-3 dB(A)",
		},
	} {
		for _, text := range texts {
			if got := IsFormula([]byte(text)); got != want {
				t.Errorf("IsFormula(%q) = %v, want %v", text, got, want)
			}
		}
	}
}
