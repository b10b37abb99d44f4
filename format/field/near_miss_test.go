package field

import "testing"

func TestIsNearMiss(t *testing.T) {
	for want, pairs := range map[bool][][2]string{
		true: {
			{"Status", "status"},
			{"ID", "id"},
			{"nmae", "name"},
			{"tsatus", "status"},
			{"statsu", "status"},
			{"staus", "status"},
			{"Staus", "status"},
			{"cty", "city"},
			{"addres", "address"},
			{"userid", "user_id"},
			{"GICS_Sector", "GICS Sector"},
			{"api-key", "api_key"},
			{"isAnAdmin", "is_an_admin"},
			{"anée", "année"},
			{"adress1", "address1"},
			{"Sepal.Lenght", "Sepal.Length"},
		},
		false: {
			{"status", "status"},
			{"", "status"},
			{".status", "status"},
			{"failed", "mailed"},
			{"blocked", "locked"},
			{"error", "errors"},
			{"error.code", "errors.code"},
			{"statue", "status"},
			{"state", "status"},
			{"phone2", "phone"},
			{"addr12", "addr21"},
			{"top10s", "top1s"},
			{"ts", "tls"},
			{"_id", "id"},
			{"xy", "yx"},
		},
	} {
		for _, pair := range pairs {
			for _, names := range [][2]string{pair, {pair[1], pair[0]}} {
				if got := IsNearMiss(names[0], names[1]); got != want {
					t.Errorf("IsNearMiss(%q, %q) = %v, want %v", names[0], names[1], got, want)
				}
			}
		}
	}
}

func TestIsOneLetterApart(t *testing.T) {
	for want, pairs := range map[bool][][2]string{
		true:  {{"totel", "total"}, {"Failed", "mailed"}, {"error", "errors"}, {"tag", "tags"}, {"ids", "_ids"}, {"annee", "année"}},
		false: {{"total", "total"}, {"ip", "id"}, {"cost", "host"}, {"addr1", "addr2"}, {"phone2", "phone"}, {".total", "total"}, {".mail", "email"}, {"state", "status"}},
	} {
		for _, pair := range pairs {
			if got := IsOneLetterApart(pair[0], pair[1]); got != want {
				t.Errorf("IsOneLetterApart(%q, %q) = %v, want %v", pair[0], pair[1], got, want)
			}
		}
	}
}
