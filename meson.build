project('roost', 'c',
  version: '0.6.0',
  license: 'BSD-2-Clause',
  meson_version: '>=1.0.0',
  default_options: ['c_std=gnu2x', 'warning_level=2', 'werror=true', 'buildtype=debugoptimized', 'b_ndebug=false', 'b_pie=true'])

compiler = meson.get_compiler('c')
if not compiler.version().version_compare(compiler.get_id() == 'gcc' ? '>=16' : '>=22')
  error('roost needs GCC 16 or Clang 22, but the compiler is @0@ @1@; choose another with CC, as in "make clean; make CC=clang-22"'.format(
    compiler.get_id(), compiler.version()))
endif

if host_machine.system() != 'linux' or compiler.get_define('__GLIBC__', prefix: '#include <limits.h>') == ''
  error('roost needs Linux with the GNU C library (glibc); on other systems, such as Alpine, use the Containerfile')
elif compiler.sizeof('size_t') < 8
  error('roost maps its journal and index into memory, and needs a 64-bit system')
elif host_machine.endian() != 'little'
  error('roost reads little-endian numbers directly from its files, and cannot run on a big-endian machine')
endif

if get_option('b_ndebug') != 'false'
  # An assertion that fails ends the process before it acknowledges or keeps what is wrong.
  error('roost is built with its assertions only: leave b_ndebug at false')
endif

# Before version 1.4, Meson knows C23 only as gnu2x. An existing build directory keeps its standard.
if get_option('c_std') not in ['gnu2x', 'gnu23']
  error('roost is written in C23, but this build is configured for ' + get_option('c_std') + '; run "make clean"')
endif
# Without this, GCC's "= { 0 }" clears only the first member of a union, and no padding. Clang clears both.
add_project_arguments(compiler.get_supported_arguments('-fzero-init-padding-bits=all'), language: 'c')

add_project_arguments(
  '-D_GNU_SOURCE', '-Wshadow', '-Wconversion', '-Wstrict-prototypes', '-Wmissing-prototypes',
  '-Wno-unused-parameter', '-Wvla', '-fno-strict-aliasing', '-fno-omit-frame-pointer', language: 'c')

# Debian's hardening flags (dpkg-buildflags with hardening=+all).
branch_protection = { 'x86_64': '-fcf-protection', 'aarch64': '-mbranch-protection=standard' }.get(host_machine.cpu_family(), [])
add_project_arguments('-fstack-protector-strong', '-Werror=format-security',
  compiler.get_supported_arguments('-fstack-clash-protection', branch_protection), language: 'c')
add_project_link_arguments('-Wl,-z,relro,-z,now', language: 'c')
# All symbols are bound at the start, so calls into libraries need no stubs.
if compiler.get_id() == 'gcc'
  add_project_arguments('-fno-plt', language: 'c')
endif
# Fortified functions need optimization, and would bypass the sanitizers. A level that the compiler or a packager has chosen stays.
if get_option('optimization') not in ['0', 'plain'] and get_option('b_sanitize') == 'none'
  if compiler.get_define('_FORTIFY_SOURCE', args: '-O2') == ''
    add_project_arguments('-D_FORTIFY_SOURCE=2', language: 'c')
  endif
endif

if get_option('grouped')
  # A variable may have a name that another file of its group defines.
  add_project_arguments('-Wno-shadow', compiler.get_id() == 'gcc' ? '-Wshadow=local' : [], language: 'c')
endif

if get_option('fuzz')
  # Coverage for libFuzzer in everything; what a sanitizer finds ends the run.
  add_project_arguments('-fsanitize=fuzzer-no-link', '-fno-sanitize-recover=all', language: 'c')
endif

dep_threads = dependency('threads')
dep_uv = dependency('libuv')
dep_ssl = dependency('openssl', version: '>=3.0')
dep_zlib = dependency('zlib')
dep_gsasl = dependency('libgsasl')
dep_crypt = dependency('libxcrypt', version: '>=4.3')
dep_argon2 = dependency('libargon2')
dep_fido2 = dependency('libfido2', version: '>=1.8', include_type: 'system')
dep_oath = dependency('liboath')
dep_qrencode = dependency('libqrencode')
dep_lmdb = dependency('lmdb')
if dep_lmdb.version().version_compare('>=1.0')
  error('LMDB ' + dep_lmdb.version() + ' has another file format than 0.9, which this program reads and checks page by page: build with LMDB 0.9')
endif
dep_xxhash = dependency('libxxhash')
dep_zstd = dependency('libzstd')
dep_utf8proc = dependency('libutf8proc')
dep_idn2 = dependency('libidn2')
dep_nghttp2 = dependency('libnghttp2')
dep_expat = dependency('expat')
dep_jansson = dependency('jansson')
dep_curl = dependency('libcurl', version: '>=7.85') # CURLOPT_PROTOCOLS_STR; and safe to begin on any thread
dep_sqlite = dependency('sqlite3')
dep_pcre2 = dependency('libpcre2-32')
dep_seccomp = dependency('libseccomp', version: '>=2.5')
dep_ldap = dependency('ldap', required: false) # for groups; without it the configuration may not ask for them
dep_pq = dependency('libpq', required: false, include_type: 'system') # these two for accounts in SQL, likewise
dep_mariadb = dependency('libmariadb', required: false, include_type: 'system')
dep_ical = dependency('libical', version: '>=3.0', required: false, include_type: 'system') # without it there is no CalDAV
dep_resolv = compiler.find_library('resolv') # a part of the C library
dep_dl = dependency('dl')
dep_cmocka = dependency('cmocka', required: get_option('tests'))

# These large libraries are loaded when they are needed (library.h), so the build uses only their headers and file names.
loaded_dep_of = {}
library_files = configuration_data()
foreach name, dep : { 'curl': dep_curl, 'ldap': dep_ldap, 'ical': dep_ical }
  library_files.set(name, '')
  if dep.found()
    headers = run_command('objdump', '-p', dep.get_variable('libdir') / 'lib' + name + '.so', check: true).stdout()
    dep = dep.partial_dependency(compile_args: true, includes: true)
    library_files.set(name, headers.split('SONAME')[1].split()[0])
  endif
  loaded_dep_of += { name: dep }
endforeach

subdir('src')
# What `make` builds. With the tests, it includes the tools that the Python tests run.
programs = [roost]
subdir('bench')
if get_option('tests')
  subdir('tests')
endif
alias_target('programs', programs)
