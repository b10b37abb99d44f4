# Tab completion for kvsh in nushell. Paste this into config.nu, or source it there.
# Put it after any other external completer, which then keeps serving other programs.
$env.config.completions.external.completer = do {
  let other = $env.config.completions.external.completer?

  # Splits a word such as --prefix=a into the flag and its value.
  let split = {|word| $word | parse -r '(?s)^(?<flag>-[\w-]+=|)(?<value>.*)' | first }

  # Returns a word as kvsh would receive it. Its closing quote may still be missing.
  let unquote = {|word|
    let parts = do $split $word
    let text = $parts.value
    $parts.flag + (if $text =~ r#'^["'`]'# {
      try { $text | from nuon } catch {
        try { $text + ($text | str substring 0..0) | from nuon } catch { $text }
      }
    } else {
      $text | str replace -r '^~/' $"($env.HOME)/"
    })
  }

  # Nushell would expand three dots, even in a word that is otherwise plain.
  let quote = {|text|
    if $text =~ '^[\w:./=-]+$' and '...' not-in $text { $text } else { $text | to nuon }
  }

  {|spans|
    if ($spans.0 | path basename) == kvsh {
      let words = $spans | skip | each {|word| do $unquote $word }
      let flag = if '--' in $words { '' } else { (do $split ($words | last)).flag }
      let answer = ^kvsh __complete ...$words | lines
      # After :0 the result is null, so that nushell completes files.
      if ($answer | last) != ':0' {
        $answer | drop | each {|line|
          let cells = $line | split row "\t"
          {value: ($flag + (do $quote $cells.0)), description: $cells.1?}
        }
      }
    } else if $other != null {
      do $other $spans
    }
  }
}
