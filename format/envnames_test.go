package format

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// harmless are special variables of shells that may have the name of a key. A shell that reads NAME='value' keeps such a
// value as text, ignores it, or refuses it and goes on.
var harmless = strings.Fields(`
	LANG TERM TMPDIR _ ARGC COPROC CPUTYPE EPOCHREALTIME EPOCHSECONDS FUNCNAME GROUPS HOST HOSTNAME HOSTTYPE KEYBOARD_HACK LOGNAME MACHTYPE MAIL MAPFILE
	OPTARG OSTYPE PIPESTATUS PPID PSVAR REPLY TIMEFMT TIMEFORMAT TTY TTYIDLE USERNAME VENDOR WATCH WORDCHARS pipestatus psvar signals status watch
	aliases builtins commands dirstack dis_aliases dis_builtins dis_functions dis_functions_source dis_galiases dis_patchars dis_reswords dis_saliases
	errnos funcfiletrace funcsourcetrace funcstack functions functions_source functrace galiases history historywords jobdirs jobstates jobtexts
	keymaps langinfo mapfile modules nameddirs options parameters patchars reswords saliases sysparams termcap terminfo userdirs usergroups widgets
	epochtime zle_bracketed_paste zsh_eval_context zsh_scheduled_events WATCHFMT`)

// specialVariables asks the shells of this machine for the names that mean something to them.
func specialVariables(t *testing.T) []string {
	var names []string
	for _, shell := range [][]string{
		{"bash", "--norc", "--noprofile", "-c", "compgen -v; help variables | sed '1d; s/[^A-Za-z_].*//'"},
		{"zsh", "-f", "-c", "zmodload zsh/parameter zsh/zle zsh/zleparameter zsh/datetime zsh/mapfile zsh/system; print -l ${(k)parameters}"},
	} {
		cmd := exec.Command(shell[0], shell[1:]...)
		cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
		out, err := cmd.Output()
		if err != nil {
			t.Logf("SKIP %s: not shown that the list has its variables: %v", shell[0], err)
			continue
		}
		names = append(names, regexp.MustCompile(`(?m)^[A-Za-z_]\w*$`).FindAllString(string(out), -1)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Each variable that means something to a shell is refused, or known to be harmless.
func TestSpecialVariablesAreKnown(t *testing.T) {
	for _, name := range specialVariables(t) {
		if runsCode(name, "$(id)") == slices.Contains(harmless, name) {
			t.Errorf("%s: refused is %v, want it in one of the two lists", name, runsCode(name, "$(id)"))
		}
	}
}

// No shell runs the value of a variable that is not refused.
func TestNoShellRunsValues(t *testing.T) {
	names := specialVariables(t)
	for _, shell := range []string{"bash", "zsh", "dash", "busybox sh", "ksh", "mksh"} {
		words := append(strings.Fields(shell), "-c", `for n; do (eval "$n='path[\$(touch ran-$n)]'"; :); done`, "sh")
		if _, err := exec.LookPath(words[0]); err != nil {
			t.Logf("SKIP %s is missing", words[0])
			continue
		}
		for _, name := range append(names, harmless...) {
			if !runsCode(name, "$(id)") {
				words = append(words, name)
			}
		}
		cmd := exec.Command(words[0], words[1:]...)
		cmd.Dir = t.TempDir()
		_ = cmd.Run() // the last value may have been refused
		if ran, _ := filepath.Glob(filepath.Join(cmd.Dir, "ran-*")); len(ran) > 0 {
			t.Errorf("%s runs the values of %q", shell, ran)
		}
	}
}

// Names of common settings stay free.
func TestOrdinaryNamesAreFree(t *testing.T) {
	for name := range strings.FieldsSeq(`status history options HOST PORT USER USERNAME PASSWORD NAME DATABASE_URL REDIS_URL API_KEY SECRET_KEY TOKEN DEBUG
		LOG_LEVEL LOG_PATH APP_ENV NODE_ENV RAILS_ENV MIX_ENV RUST_LOG TZ DOMAIN URL EMAIL MAIL_HOST FEATURE_FLAGS PGHOST PGUSER PGPASSWORD MYSQL_HOST
		AWS_ACCESS_KEY_ID AWS_REGION DOTNET_ENVIRONMENT TF_VAR_region GOAL GOOGLE_API_KEY visits text a x id key value
		CARGO_REGISTRY_TOKEN CARGO_REGISTRIES_WORK_TOKEN UV_PUBLISH_TOKEN POETRY_PYPI_TOKEN_PYPI GEM_HOST_API_KEY NUGET_API_KEY NPM_CONFIG_TOKEN
		YARN_NPM_AUTH_TOKEN COMPOSER_AUTH BUNDLE_GITHUB__COM MAVEN_PASSWORD GPG_PASSPHRASE LD_SDK_KEY LDAP_URL GIT_TOKEN GIT_COMMIT PROMPT_TEMPLATE
		HOMEBREW_GITHUB_API_TOKEN DENO_DEPLOY_TOKEN PYTHONUNBUFFERED CGO_ENABLED HTTPS_PROXY NO_PROXY LC_ALL LANGUAGE REDISCLI_AUTH`) {
		if runsCode(name, "$(id)") {
			t.Errorf("%s is refused", name)
		}
	}
}

func TestCodeVariablesAreRefused(t *testing.T) {
	for setting, want := range map[string]bool{
		"PATH=bin": true, "LD_PRELOAD=x.so": true, "NODE_OPTIONS=-r x": true, "PYTHONPATH=.": true, "GIT_SSH_COMMAND=x": true,
		"CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_RUNNER=x": true, "UV_INDEX_URL=x": true, "KVSH_IDENTITY_COMMAND=x": true,
		"ENV=production": false, "ENV=/tmp/rc": true, "ENV=$(id)": true,
		"UID=1000": false, "UID=1+a[$(id)]+1": true,
		"BROWSER=none": false, "BROWSER=sh": true,
	} {
		name, value, _ := strings.Cut(setting, "=")
		if got := runsCode(name, value); got != want {
			t.Errorf("runsCode(%q, %q) = %v, want %v", name, value, got, want)
		}
	}
}
