/* sandbox_roles.c - the calls and paths of each role. A new key that names a path must be listed here. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config_lines.h"
#include "process.h"
#include "sandbox_private.h"
#include "words.h"

/* clang-format off */
/* Programs, libraries, character sets and time zones. /usr/local/etc and /usr/local/var may hold a site's data. */
#define SOFTWARE_PATHS "/bin /sbin /lib /lib64 /usr/bin /usr/sbin /usr/lib /usr/lib64 /usr/libexec /usr/share " \
	"/usr/local/bin /usr/local/sbin /usr/local/lib /usr/local/lib64 /usr/local/libexec /usr/local/share " \
	"/dev/zero /dev/random /dev/urandom "
/* The files of the resolver, NSS and the loader are replaced by renaming, so only a rule for all of /etc lasts. */
#define HOST_PATHS SOFTWARE_PATHS PROCESS_SELF " /etc /proc /sys/devices/system /sys/fs/cgroup /run/systemd/resolve " \
	"/run/systemd/userdb $LD_LIBRARY_PATH $LD_PRELOAD $SSL_CERT_DIR $TZDIR "
/* The tests' instruments, such as the scheduler, keep files of their own. */
#define WRITTEN_BY_ALL "/dev/null $TEST_SANDBOX_PATHS "

#define DAEMON_READS HOST_PATHS "+sandbox_read_paths "
#define DAEMON_WRITES WRITTEN_BY_ALL "$ROOST_HELD_TASKS $ROOST_SLOW_READS $ROOST_WORKER_COSTS +sandbox_write_paths "
#define DAEMON_FILES "/etc/resolv.conf $SSL_CERT_FILE $OPENSSL_CONF users_file tls_server_cert tls_server_key " \
	"tls_client_ca_file tls_login_ca_file cyrus_ca_file events_ca_file archive_key_file s3_ca_file backup_s3_ca_file "
#define LOGIN_FILES "oauth_jwks_file oauth_ca_file groups_file ldap_ca_file ldap_client_cert ldap_client_key "

static const struct sandbox_role sandbox_roles[] = {
	{ .name = "mupdate", .calls = CALLS_NETWORK | CALLS_STORAGE | CALLS_PROGRAMS, .is_daemon = true,
	  .paths = { [USE_READ] = DAEMON_READS,
	             [USE_FILE] = DAEMON_FILES "etcd_ca_file etcd_cert_file etcd_key_file smtp_ca_file",
	             [USE_WRITE] = DAEMON_WRITES,
	             [USE_STATE] = "configdirectory",
	             [USE_STORAGE] = "backup_url" } },
	{ .name = "backend", .calls = CALLS_NETWORK | CALLS_STORAGE | CALLS_PROGRAMS, .is_daemon = true,
	  .has_launcher = true,
	  .paths = { [USE_READ] = DAEMON_READS "ldap_ca_dir +sandbox_converter_paths",
	             [USE_FILE] = DAEMON_FILES LOGIN_FILES "smtp_ca_file jmap_push_ca_file sieve_default sieve_before "
	                          "sieve_after +sieve_list- +search_converter",
	             [USE_WRITE] = DAEMON_WRITES,
	             [USE_STATE] = "configdirectory partition-",
	             [USE_STORAGE] = "archive_url backup_url backup_test_directory",
	             [USE_SOCKET] = "lmtpsocket",
	             [USE_SOCKET_DIR] = "member_socket_dir" } },
	{ .name = "frontend", .calls = CALLS_NETWORK | CALLS_STORAGE | CALLS_PROGRAMS, .is_daemon = true,
	  .has_launcher = true, .has_successors = true,
	  .paths = { [USE_READ] = DAEMON_READS "ldap_ca_dir tls_public_dir acme_challenge_dir",
	             [USE_FILE] = DAEMON_FILES LOGIN_FILES "account_sql_ca_file mail_programs_file login_socket",
	             [USE_WRITE] = DAEMON_WRITES,
	             [USE_STATE] = "configdirectory",
	             [USE_STORAGE] = "backup_url",
	             [USE_SOCKET] = "lmtpsocket socketmap_socket dovecot_auth_socket" } },
	{ .name = "login", .calls = CALLS_NETWORK | CALLS_STORAGE | CALLS_PROGRAMS, .is_daemon = true,
	  .paths = { [USE_READ] = DAEMON_READS "ldap_ca_dir tls_public_dir",
	             [USE_FILE] = DAEMON_FILES LOGIN_FILES "account_sql_ca_file mail_programs_file frontend_config",
	             [USE_WRITE] = DAEMON_WRITES,
	             [USE_STATE] = "configdirectory",
	             [USE_STORAGE] = "backup_url login_socket", /* it writes the list of users beside the socket */
	             [USE_SOCKET] = "dkim_socket" } },
	{ .name = "queue", .calls = CALLS_NETWORK | CALLS_STORAGE | CALLS_PROGRAMS | CALLS_ACCOUNTS,
	  .paths = { [USE_READ] = HOST_PATHS "/var/log /run/log /run/systemd $MAIL_CONFIG",
	             [USE_WRITE] = WRITTEN_BY_ALL } },
	{ .name = "converter", .calls = CALLS_PROGRAMS, .is_isolated = true,
	  .paths = { [USE_READ] = SOFTWARE_PATHS "/etc/ld.so.cache /etc/fonts +search_converter +sandbox_converter_paths",
	             [USE_WRITE] = WRITTEN_BY_ALL } },
	{ .name = NULL },
};
/* clang-format on */

const struct sandbox_role *sandbox_role_named(const char *name)
{
	const struct sandbox_role *role = sandbox_roles;

	while (role->name != NULL && strcmp(role->name, name) != 0)
		role++;
	assert(role->name != NULL);
	return role;
}

void sandbox_add_path(struct sandbox_paths *to, const char *key, struct bytes path, enum sandbox_use use)
{
	struct sandbox_path *p;

	if (path.n == 0 || bytes_starts(path, BYTES_LIT("s3://")))
		return;
	if (use == USE_SOCKET_DIR && bytes_equal_str(path, "none"))
		return;
	p = arena_alloc(&to->arena, sizeof(*p));
	*p = (struct sandbox_path){ to->first, arena_str(&to->arena, path), key, use };
	to->first = p;
}

static void add_absolute_words(struct sandbox_paths *to, const char *key, struct bytes words, enum sandbox_use use)
{
	for (struct bytes word; words_next(&words, &word);) {
		if (word.p[0] == '/')
			sandbox_add_path(to, key, word, use);
	}
}

static void add_source(struct sandbox_paths *to, const char *source, const struct config *c, enum sandbox_use use)
{
	const bool has_words = source[0] == '+';
	const char *key = source + has_words, *name, *value;

	if (source[0] == '/') {
		sandbox_add_path(to, NULL, bytes_of(source), use);
	} else if (source[0] == '$') {
		for (struct bytes rest = bytes_of(secure_getenv(source + 1)); rest.n > 0;)
			add_absolute_words(to, NULL, bytes_cut(&rest, ':'), use);
	} else if (bytes_ends(bytes_of(key), BYTES_LIT("-"))) {
		for (size_t i = 0; config_family(c, key, i, &name, &value); i++) {
			name = arena_printf(&to->arena, "%s%s", key, name);
			(has_words ? add_absolute_words : sandbox_add_path)(to, name, bytes_of(value), use);
		}
	} else if (has_words) {
		add_absolute_words(to, key, config_words(c, key), use);
	} else {
		sandbox_add_path(to, key, bytes_of(config_string(c, key)), use);
	}
}

/* The files that a reload reads. */
static void add_config_files(struct sandbox_paths *to, const struct config *c)
{
	const bool is_environment = strcmp(config_path(c), CONFIG_ENVIRONMENT) == 0;
	const char *last = NULL;

	for (const struct config_line *l = config_first_line(c); l != NULL; last = l->path, l = l->next) {
		if (l->number > 0 && l->path != last)
			sandbox_add_path(to, NULL, bytes_of(l->path), USE_FILE);
		else if (is_environment && l->number == 0 && bytes_ends(bytes_of(l->path), BYTES_LIT("_FILE")))
			sandbox_add_path(to, NULL, bytes_of(getenv(l->path)), USE_FILE);
	}
}

void sandbox_add_role_paths(struct sandbox_paths *to, const struct sandbox_role *role, const struct config *c)
{
	for (enum sandbox_use use = 0; use < SANDBOX_USES; use++) {
		for (struct bytes rest = bytes_of(role->paths[use]), word; words_next(&rest, &word);)
			add_source(to, arena_str(&to->arena, word), c, use);
	}
	if (role->is_daemon)
		add_config_files(to, c);
}
