/* ldap_link.c - libldap's own timeouts cover neither the TLS handshake nor an answer that stops halfway. So each
 * connection gets an I/O layer between the socket and TLS, which fails every read and write after the deadline. */
#include "ldap_link.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"

#define MAX_ANSWER_BYTES (32u << 20)

static const struct tls_setting {
	const char *key; /* NULL: only libldap's configuration has it */
	int option;
} tls_settings[] = {
	{ "ldap_ca_file", LDAP_OPT_X_TLS_CACERTFILE },   { "ldap_ca_dir", LDAP_OPT_X_TLS_CACERTDIR },
	{ "ldap_client_cert", LDAP_OPT_X_TLS_CERTFILE }, { "ldap_client_key", LDAP_OPT_X_TLS_KEYFILE },
	{ NULL, LDAP_OPT_X_TLS_CIPHER_SUITE },           { NULL, LDAP_OPT_X_TLS_CRLFILE },
};
#define TLS_SETTINGS (sizeof(tls_settings) / sizeof(tls_settings[0]))

/* False with errno: the socket is not ready by the deadline. */
static bool await_socket(Sockbuf_IO_Desc *layer, short events)
{
	const struct ldap_link *l = layer->sbiod_pvt;
	struct pollfd p = { .fd = -1, .events = events };

	(void)libldap.ber_sockbuf_ctrl(layer->sbiod_sb, LBER_SB_OPT_GET_FD, &p.fd);
	for (uint64_t now = clock_mono_ms(); now < l->deadline_ms; now = clock_mono_ms()) {
		const int ready = poll(&p, 1, (int)(l->deadline_ms - now));

		if (ready > 0 || (ready < 0 && errno != EINTR))
			return ready > 0;
	}
	errno = ETIMEDOUT;
	return false;
}

static int layer_setup(Sockbuf_IO_Desc *layer, void *link)
{
	layer->sbiod_pvt = link;
	return 0;
}

static int layer_control(Sockbuf_IO_Desc *layer, int option, void *arg)
{
	return layer->sbiod_next == NULL ? 0 : LBER_SBIOD_CTRL_NEXT(layer, option, arg);
}

static ber_slen_t layer_read(Sockbuf_IO_Desc *layer, void *to, ber_len_t size)
{
	struct ldap_link *l = layer->sbiod_pvt;
	ber_slen_t n;

	if (l->received > MAX_ANSWER_BYTES) {
		errno = EMSGSIZE;
		return -1;
	}
	n = await_socket(layer, POLLIN) ? LBER_SBIOD_READ_NEXT(layer, to, size) : -1;
	l->received += n > 0 ? (size_t)n : 0;
	return n;
}

static ber_slen_t layer_write(Sockbuf_IO_Desc *layer, void *from, ber_len_t size)
{
	return await_socket(layer, POLLOUT) ? LBER_SBIOD_WRITE_NEXT(layer, from, size) : -1;
}

static int add_layer(LDAP *ld, Sockbuf *sb, LDAPURLDesc *server, struct sockaddr *address, struct ldap_conncb *callback)
{
	static Sockbuf_IO layer = {
		.sbi_setup = layer_setup, .sbi_ctrl = layer_control, .sbi_read = layer_read, .sbi_write = layer_write
	};
	ber_len_t max_message = MAX_ANSWER_BYTES;

	(void)ld, (void)server, (void)address;
	(void)libldap.ber_sockbuf_ctrl(sb, LBER_SB_OPT_SET_MAX_INCOMING, &max_message);
	return libldap.ber_sockbuf_add_io(sb, &layer, LBER_SBIOD_LEVEL_PROVIDER + 1, callback->lc_arg);
}

/* libldap requires this callback. The layer is freed with the socket. */
static void keep_layer(LDAP *ld, Sockbuf *sb, struct ldap_conncb *callback)
{
	(void)ld, (void)sb, (void)callback;
}

static struct timeval begin_operation(struct ldap_link *l)
{
	l->deadline_ms = clock_mono_ms() + l->timeout_ms;
	l->received = 0;
	return (struct timeval){ .tv_sec = (time_t)(l->timeout_ms / 1000) };
}

/* libldap reports a read that the layer has failed as a lost connection. */
static int end_operation(const struct ldap_link *l, int rc)
{
	if (rc < 0 && l->received > MAX_ANSWER_BYTES)
		return LDAP_SIZELIMIT_EXCEEDED;
	return rc < 0 && clock_mono_ms() >= l->deadline_ms ? LDAP_TIMEOUT : rc;
}

static const char *tls_path(const struct config *c, const char *key)
{
	const char *path = config_string(c, key);

	return path == NULL || path[0] == '\0' ? NULL : path;
}

static const char *configured_tls(const struct config *c, size_t i)
{
	return tls_settings[i].key == NULL ? NULL : tls_path(c, tls_settings[i].key);
}

static bool can_read_tls(const struct config *c, const char *key)
{
	return tls_path(c, key) != NULL && faccessat(AT_FDCWD, tls_path(c, key), R_OK, AT_EACCESS) == 0;
}

/* Files that only Cyrus's account can read are left out: the server may not need them. */
static const char *usable_tls(const struct config *c, size_t i)
{
	const int option = tls_settings[i].option;

	if ((option == LDAP_OPT_X_TLS_CERTFILE || option == LDAP_OPT_X_TLS_KEYFILE) &&
	    !(can_read_tls(c, "ldap_client_cert") && can_read_tls(c, "ldap_client_key")))
		return NULL;
	return option == LDAP_OPT_X_TLS_CACERTDIR && !can_read_tls(c, "ldap_ca_dir") ? NULL : configured_tls(c, i);
}

/* A new TLS context inherits no files from libldap's configuration, so they are copied. `ldap_ca_file` replaces
 * libldap's CAs. */
static bool make_tls_context(LDAP *ld, const struct config *c)
{
	const bool has_ca = tls_path(c, "ldap_ca_file") != NULL;
	const int is_server = 0;
	bool ok = true;

	for (size_t i = 0; ok && i < TLS_SETTINGS; i++) {
		const int option = tls_settings[i].option;
		const bool is_ca = option == LDAP_OPT_X_TLS_CACERTFILE || option == LDAP_OPT_X_TLS_CACERTDIR;
		const char *value = usable_tls(c, i);
		char *inherited = NULL;

		if (value == NULL && !(is_ca && has_ca) &&
		    libldap.ldap_get_option(NULL, option, &inherited) == LDAP_OPT_SUCCESS)
			value = inherited;
		ok = value == NULL || libldap.ldap_set_option(ld, option, value) == LDAP_OPT_SUCCESS;
		libldap.ldap_memfree(inherited);
	}
	return ok && libldap.ldap_set_option(ld, LDAP_OPT_X_TLS_NEWCTX, &is_server) == LDAP_OPT_SUCCESS;
}

/* Append a text that changes when one of the configured files does. Nothing: there are none. */
static void add_tls_version(const struct config *c, struct buffer *to)
{
	for (size_t i = 0; i < TLS_SETTINGS; i++) {
		const char *path = usable_tls(c, i);
		struct stat st = { 0 };

		if (path == NULL)
			continue;
		(void)stat(path, &st); /* a missing file is reported when it is loaded */
		buffer_addf(to, "%zu %s %llu %lld.%ld\n", i, path, (unsigned long long)st.st_ino,
		            (long long)st.st_ctim.tv_sec, st.st_ctim.tv_nsec);
	}
}

/* With GnuTLS, libldap leaks the client's key and certificate each time that it loads them. So all connections share
 * one context, and the files are loaded again only when they change. libldap has no public function that releases a
 * context, so the previous ones are kept in RETIRED. */
static bool set_tls_options(LDAP *ld, const struct config *c)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	static struct buffer loaded, retired;
	static void *context;
	struct buffer version = { 0 };
	bool ok;

	add_tls_version(c, &version);
	if (version.n == 0)
		return true;
	(void)pthread_mutex_lock(&lock);
	if (bytes_equal(buffer_bytes(&version), buffer_bytes(&loaded))) {
		ok = libldap.ldap_set_option(ld, LDAP_OPT_X_TLS_CTX, context) == LDAP_OPT_SUCCESS;
	} else {
		buffer_add(&retired, bytes_make(&context, context == NULL ? 0 : sizeof(context)));
		context = NULL;
		ok = make_tls_context(ld, c) &&
		     libldap.ldap_get_option(ld, LDAP_OPT_X_TLS_CTX, &context) == LDAP_OPT_SUCCESS;
		buffer_clear(&loaded);
		buffer_add(&loaded, ok ? buffer_bytes(&version) : BYTES_NONE);
	}
	(void)pthread_mutex_unlock(&lock);
	buffer_fini(&version);
	return ok;
}

static bool set_link_options(struct ldap_link *l)
{
	const struct timeval timeout = begin_operation(l);
	const int version = LDAP_VERSION3;

	l->on_connect = (ldap_conncb){ .lc_add = add_layer, .lc_del = keep_layer, .lc_arg = l };
	return libldap.ldap_set_option(l->ld, LDAP_OPT_PROTOCOL_VERSION, &version) == LDAP_OPT_SUCCESS &&
	       libldap.ldap_set_option(l->ld, LDAP_OPT_NETWORK_TIMEOUT, &timeout) == LDAP_OPT_SUCCESS &&
	       libldap.ldap_set_option(l->ld, LDAP_OPT_TIMEOUT, &timeout) == LDAP_OPT_SUCCESS &&
	       libldap.ldap_set_option(l->ld, LDAP_OPT_REFERRALS, LDAP_OPT_OFF) == LDAP_OPT_SUCCESS &&
	       libldap.ldap_set_option(l->ld, LDAP_OPT_RESTART, libldap.ber_pvt_opt_on /* LDAP_OPT_ON */) ==
	               LDAP_OPT_SUCCESS &&
	       libldap.ldap_set_option(l->ld, LDAP_OPT_CONNECT_CB, &l->on_connect) == LDAP_OPT_SUCCESS;
}

static int bind_link(struct ldap_link *l, const char *dn, struct bytes password)
{
	struct berval secret = { .bv_val = bytes_to_str(password), .bv_len = password.n };
	const int rc = libldap.ldap_sasl_bind_s(l->ld, dn, LDAP_SASL_SIMPLE, &secret, NULL, NULL, NULL);

	explicit_bzero(secret.bv_val, secret.bv_len);
	free(secret.bv_val);
	return rc;
}

static int abandon_link(struct ldap_link *l, int rc, const char *step, struct fault *why)
{
	char *detail = NULL;

	rc = end_operation(l, rc);
	if (l->ld != NULL && rc != LDAP_TIMEOUT)
		(void)libldap.ldap_get_option(l->ld, LDAP_OPT_DIAGNOSTIC_MESSAGE, &detail);
	if (detail != NULL && detail[0] != '\0')
		(void)fault_set(why, FAULT_TRANSIENT, "%s: %s (%s)", step, libldap.ldap_err2string(rc), detail);
	else
		(void)fault_set(why, FAULT_TRANSIENT, "%s: %s", step, libldap.ldap_err2string(rc));
	libldap.ldap_memfree(detail);
	ldap_link_close(l);
	return rc;
}

int ldap_link_open(struct ldap_link *l, const struct config *c, const char *url, struct fault *why)
{
	const bool is_ldaps = libldap.ldap_is_ldaps_url(url),
		   starts_tls = !is_ldaps && config_switch(c, "ldap_start_tls");
	const char *dn = config_string(c, "ldap_bind_dn");
	int rc;

	*l = (struct ldap_link){ .timeout_ms = config_number(c, "ldap_timeout") * 1000, .deadline_ms = UINT64_MAX };
	if ((rc = libldap.ldap_initialize(&l->ld, url)) != LDAP_SUCCESS)
		return abandon_link(l, rc, "bad URL", why);
	if ((is_ldaps || starts_tls) && !set_tls_options(l->ld, c))
		return abandon_link(l, LDAP_LOCAL_ERROR, "cannot load the certificates for TLS", why);
	if (!set_link_options(l))
		return abandon_link(l, LDAP_LOCAL_ERROR, "cannot set options", why);
	if ((rc = libldap.ldap_connect(l->ld)) != LDAP_SUCCESS)
		return abandon_link(l, LDAP_SERVER_DOWN, l->received > 0 ? "TLS handshake" : "connect", why);
	if (starts_tls && (rc = libldap.ldap_start_tls_s(l->ld, NULL, NULL)) != LDAP_SUCCESS)
		return abandon_link(l, rc, "STARTTLS", why);
	if (dn != NULL && (rc = bind_link(l, dn, bytes_of(config_string(c, "ldap_password")))) != LDAP_SUCCESS)
		return abandon_link(l, rc, "bind", why);
	return LDAP_SUCCESS;
}

int ldap_link_bind(struct ldap_link *l, const char *dn, struct bytes password, struct fault *why)
{
	int rc;

	(void)begin_operation(l);
	rc = end_operation(l, bind_link(l, dn, password));
	if (rc != LDAP_SUCCESS)
		(void)fault_set(why, FAULT_TRANSIENT, "bind as the user: %s", libldap.ldap_err2string(rc));
	return rc;
}

void ldap_link_close(struct ldap_link *l)
{
	l->deadline_ms = clock_mono_ms() + 10; /* enough to send the unbind request, if the socket has room */
	if (l->ld != NULL)
		(void)libldap.ldap_unbind_ext(l->ld, NULL, NULL);
	l->ld = NULL;
}

int ldap_link_search(struct ldap_link *l, const char *base, int scope, const char *filter,
                     const char *const *attributes, LDAPControl *control, LDAPMessage **answer_r)
{
	struct timeval timeout = begin_operation(l);
	LDAPControl *controls[] = { control, NULL };

	*answer_r = NULL;
	return end_operation(l, libldap.ldap_search_ext_s(l->ld, base, scope, filter, (char **)(uintptr_t)attributes, 0,
	                                                  control == NULL ? NULL : controls, NULL, &timeout,
	                                                  LDAP_NO_LIMIT, answer_r));
}

bool ldap_link_check(const struct config *c, struct fault *why)
{
	const bool has_cert = tls_path(c, "ldap_client_cert") != NULL;
	struct fault cause;
	LDAP *ld = NULL;
	bool ok;

	if (has_cert != (tls_path(c, "ldap_client_key") != NULL))
		return config_fault(c, has_cert ? "ldap_client_cert" : "ldap_client_key", why, "needs %s",
		                    has_cert ? "ldap_client_key" : "ldap_client_cert");
	for (size_t i = 0; i < TLS_SETTINGS; i++) {
		const char *path = configured_tls(c, i);

		if (path == NULL)
			continue;
		if (tls_settings[i].option == LDAP_OPT_X_TLS_CACERTDIR
		            ? faccessat(AT_FDCWD, path, R_OK | X_OK, AT_EACCESS) != 0 &&
		                      !fault_errno(&cause, FAULT_OPERATOR, errno, "%s", path)
		            : !file_is_readable(path, &cause))
			return config_fault(c, tls_settings[i].key, why, "%s", cause.what);
	}
	if (!has_cert)
		return true;
	ok = libldap.ldap_initialize(&ld, NULL) == LDAP_SUCCESS && set_tls_options(ld, c);
	if (ld != NULL)
		(void)libldap.ldap_unbind_ext(ld, NULL, NULL);
	return ok || config_fault(c, "ldap_client_cert", why,
	                          "cannot be used with ldap_client_key: both must be PEM and belong together, and the "
	                          "key must not be encrypted");
}
