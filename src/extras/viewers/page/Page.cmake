# cmake -DFROM=src/extras/viewers/page -DTO=page_text.c -P Page.cmake
#
# Makes one text of the page: its style and its script are put into page.html. The modules become
# one script, in an order in which each stands behind those that it imports; their names must
# differ, or the browser refuses the script.
set(modules data history past text scene raster labels messages paint overview find diagram opening deadlock main)

set(script "")
foreach(module ${modules})
  file(READ ${FROM}/${module}.js text)
  string(REGEX REPLACE "(^|\n)import [^;]*;" "\\1" text "${text}")
  string(REGEX REPLACE "(^|\n)export " "\\1" text "${text}")
  string(APPEND script "${text}")
endforeach()
if(script MATCHES "<(/script|!--)")
  message(FATAL_ERROR "the page's script has what ends a script in HTML: ${CMAKE_MATCH_0}")
endif()

# The browser takes what has this checksum, which is the bytes of SHA-256 in Base64.
function(checksum text out)
  set(digits ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/)
  string(SHA256 hex "${text}")
  string(APPEND hex "00")
  set(sum "")
  foreach(at RANGE 0 63 6)
    string(SUBSTRING ${hex} ${at} 6 three)
    foreach(shift 18 12 6 0)
      math(EXPR digit "(0x${three} >> ${shift}) & 63")
      string(SUBSTRING ${digits} ${digit} 1 digit)
      string(APPEND sum ${digit})
    endforeach()
  endforeach()
  string(REGEX REPLACE ".$" "=" sum ${sum})
  set(${out} "sha256-${sum}" PARENT_SCOPE)
endfunction()

file(READ ${FROM}/page.css style)
string(PREPEND style "\n")
file(READ ${FROM}/page.html page)
checksum("${script}" script_sum)
checksum("${style}" style_sum)
string(REPLACE "sha256-HASH" "${script_sum}" page "${page}")
string(REPLACE "<!-- style -->" "<style>${style}</style>" page "${page}")
string(REPLACE "<!-- script -->" "<script type=\"module\">${script}</script>" page "${page}")

file(WRITE ${TO}.html "${page}")
file(READ ${TO}.html bytes HEX)
string(REGEX REPLACE "([0-9a-f][0-9a-f])" "0x\\1," bytes "${bytes}")
file(WRITE ${TO} "extern const unsigned char cairn_trace_page[];\nconst unsigned char cairn_trace_page[] = {${bytes}0};\n"
  "extern const char cairn_trace_page_sources[];\n"
  "const char cairn_trace_page_sources[] = \"script-src 'self' '${script_sum}'; style-src 'self' '${style_sum}'\";\n")
