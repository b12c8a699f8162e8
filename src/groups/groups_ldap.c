/* groups_ldap.c - groups in LDAP, by Cyrus's keys: the user's entry is looked for below `ldap_base`; either it names
 * his groups (`ldap_member_method: attribute`), or the groups name him (`filter`). One connection, which stays open. It
 * is libldap that waits, on this thread, and no longer than `ldap_timeout`. */
#include <ldap.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "groups_private.h"
#include "log.h"

struct directory {
	const struct config *config;
	LDAP *ld; /* NULL: not connected */
};

static void *open_directory(const struct config *config)
{
	struct directory *d = must_calloc(1, sizeof(*d));

	d->config = config;
	return d;
}

static void disconnect(struct directory *d)
{
	if (d->ld != NULL)
		(void)ldap_unbind_ext(d->ld, NULL, NULL);
	d->ld = NULL;
}

static void close_directory(void *own)
{
	disconnect(own);
	free(own);
}

static struct timeval timeout_of(const struct directory *d)
{
	return (struct timeval){ .tv_sec = (time_t)config_number(d->config, "ldap_timeout") };
}

static bool set_options(const struct directory *d)
{
	const char *ca = config_string(d->config, "ldap_ca_file");
	const struct timeval timeout = timeout_of(d);
	const int version = LDAP_VERSION3, is_client = 0;

	return ldap_set_option(d->ld, LDAP_OPT_PROTOCOL_VERSION, &version) == LDAP_OPT_SUCCESS &&
	       ldap_set_option(d->ld, LDAP_OPT_NETWORK_TIMEOUT, &timeout) == LDAP_OPT_SUCCESS &&
	       ldap_set_option(d->ld, LDAP_OPT_TIMEOUT, &timeout) == LDAP_OPT_SUCCESS &&
	       ldap_set_option(d->ld, LDAP_OPT_REFERRALS, LDAP_OPT_OFF) == LDAP_OPT_SUCCESS &&
	       (ca == NULL || (ldap_set_option(d->ld, LDAP_OPT_X_TLS_CACERTFILE, ca) == LDAP_OPT_SUCCESS &&
	                       ldap_set_option(d->ld, LDAP_OPT_X_TLS_NEWCTX, &is_client) == LDAP_OPT_SUCCESS));
}

/* LDAP_SUCCESS, or why not. */
static int connect_to(struct directory *d)
{
	const char *dn = config_string(d->config, "ldap_bind_dn"),
		   *password = config_string(d->config, "ldap_password");
	struct berval secret = { 0 };
	int rc = ldap_initialize(&d->ld, config_string(d->config, "ldap_uri"));

	if (rc == LDAP_SUCCESS && !set_options(d))
		rc = LDAP_LOCAL_ERROR;
	if (rc == LDAP_SUCCESS && config_switch(d->config, "ldap_start_tls"))
		rc = ldap_start_tls_s(d->ld, NULL, NULL);
	if (rc == LDAP_SUCCESS && dn != NULL) {
		secret.bv_val = must_strdup(password == NULL ? "" : password);
		secret.bv_len = strlen(secret.bv_val);
		rc = ldap_sasl_bind_s(d->ld, dn, LDAP_SASL_SIMPLE, &secret, NULL, NULL, NULL);
		explicit_bzero(secret.bv_val, secret.bv_len);
		free(secret.bv_val);
	}
	if (rc != LDAP_SUCCESS)
		disconnect(d);
	return rc;
}

/* A value in a filter (RFC 4515 section 3) or in an entry's name (RFC 4514 section 2.4). */
static void add_escaped(struct buffer *to, struct bytes value)
{
	for (size_t i = 0; i < value.n; i++) {
		uint8_t c = value.p[i];

		if (c == '\0' || strchr("*()\\,+\"<>;=# ", c) != NULL)
			buffer_addf(to, "\\%02x", c);
		else
			buffer_add_u8(to, c);
	}
}

/* In PATTERN %u is USER, %U and %d what stands before and behind his '@', %D the name of his entry. */
static char *filled_in(const char *pattern, struct bytes user, const char *dn)
{
	size_t at = bytes_rfind(user, '@');
	struct buffer to = { 0 };
	char *filter;

	for (const char *p = pattern == NULL ? "" : pattern; *p != '\0'; p++) {
		if (*p != '%' || p[1] == '\0') {
			buffer_add_u8(&to, (uint8_t)*p);
			continue;
		}
		p++;
		if (*p == 'u')
			add_escaped(&to, user);
		else if (*p == 'U')
			add_escaped(&to, bytes_sub(user, 0, at));
		else if (*p == 'd')
			add_escaped(&to, bytes_from(user, at + 1));
		else if (*p == 'D')
			add_escaped(&to, bytes_of(dn));
		else
			buffer_add_u8(&to, (uint8_t)*p);
	}
	filter = bytes_to_str(buffer_bytes(&to));
	buffer_fini(&to);
	return filter;
}

static void add_name(struct buffer *names, struct bytes name)
{
	if (name.n == 0 || bytes_find(name, '\t') < name.n)
		return;
	buffer_add(names, name);
	buffer_add_u8(names, '\t');
}

/* Of a group's name such as "cn=staff,ou=groups,dc=example" the first value. */
static void add_first_value(struct buffer *names, const struct berval *value)
{
	LDAPDN dn = NULL;

	if (ldap_bv2dn((struct berval *)value, &dn, LDAP_DN_FORMAT_LDAPV3) != LDAP_SUCCESS || dn == NULL)
		return;
	if (dn[0] != NULL && dn[0][0] != NULL)
		add_name(names, bytes_make(dn[0][0]->la_value.bv_val, dn[0][0]->la_value.bv_len));
	ldap_dnfree(dn);
}

static void add_values(struct directory *d, LDAPMessage *entry, const char *attribute, bool are_entries,
                       struct buffer *names)
{
	struct berval **values = ldap_get_values_len(d->ld, entry, attribute);

	for (size_t i = 0; values != NULL && values[i] != NULL; i++) {
		if (are_entries)
			add_first_value(names, values[i]);
		else
			add_name(names, bytes_make(values[i]->bv_val, values[i]->bv_len));
	}
	ldap_value_free_len(values);
}

static int search(struct directory *d, const char *base, const char *filter, const char *attribute, LDAPMessage **found)
{
	struct timeval timeout = timeout_of(d);
	char *attributes[] = { (char *)(uintptr_t)attribute, NULL };

	return ldap_search_ext_s(d->ld, base, LDAP_SCOPE_SUBTREE, filter, attributes, 0, NULL, NULL, &timeout,
	                         LDAP_NO_LIMIT, found);
}

static int add_found(struct directory *d, const char *base, const char *filter, const char *attribute,
                     struct buffer *values)
{
	LDAPMessage *found = NULL;
	int rc = search(d, base, filter, attribute, &found);

	for (LDAPMessage *e = rc == LDAP_SUCCESS ? ldap_first_entry(d->ld, found) : NULL; e != NULL;
	     e = ldap_next_entry(d->ld, e))
		add_values(d, e, attribute, false, values);
	(void)ldap_msgfree(found);
	return rc;
}

/* The groups that name the user, whose entry is DN. */
static int add_groups_with(struct directory *d, struct bytes user, const char *dn, struct buffer *names)
{
	const char *attribute = config_string(d->config, "ldap_member_attribute");
	const char *named = attribute == NULL ? "cn" : attribute;
	char *filter = filled_in(config_string(d->config, "ldap_member_filter"), user, dn);
	int rc = add_found(d, config_string(d->config, "ldap_member_base"), filter, named, names);

	free(filter);
	return rc;
}

static int find_groups(struct directory *d, struct bytes user, struct buffer *names)
{
	bool by_filter = bytes_equal_str(bytes_of(config_string(d->config, "ldap_member_method")), "filter");
	const char *attribute = config_string(d->config, "ldap_member_attribute");
	const char *named = attribute == NULL ? "memberOf" : attribute;
	char *filter = filled_in(config_string(d->config, "ldap_filter"), user, NULL), *dn;
	LDAPMessage *found = NULL, *entry;
	int rc = search(d, config_string(d->config, "ldap_base"), filter, by_filter ? LDAP_NO_ATTRS : named, &found);

	entry = rc == LDAP_SUCCESS ? ldap_first_entry(d->ld, found) : NULL;
	if (entry != NULL && ldap_count_entries(d->ld, found) > 1) {
		log_event(LOG_WARNING, "groups.user.ambiguous", LOG_BYTES("user", user), LOG_STR("filter", filter));
		entry = NULL; /* which of them is he? He is in no group. */
	}
	if (entry != NULL && by_filter) {
		dn = ldap_get_dn(d->ld, entry);
		rc = add_groups_with(d, user, dn, names);
		ldap_memfree(dn);
	} else if (entry != NULL) {
		add_values(d, entry, named, true, names);
	}
	(void)ldap_msgfree(found);
	free(filter);
	return rc == LDAP_NO_SUCH_OBJECT ? LDAP_SUCCESS : rc;
}

static bool find(void *own, struct bytes user, struct buffer *names, struct fault *why)
{
	struct directory *d = own;
	bool is_old = d->ld != NULL;
	int rc = is_old ? LDAP_SUCCESS : connect_to(d);

	if (rc == LDAP_SUCCESS)
		rc = find_groups(d, user, names);
	/* The server may have closed a connection that was idle. */
	if (is_old && rc == LDAP_SERVER_DOWN) {
		disconnect(d);
		buffer_clear(names);
		rc = connect_to(d);
		if (rc == LDAP_SUCCESS)
			rc = find_groups(d, user, names);
	}
	if (rc == LDAP_SUCCESS)
		return true;
	disconnect(d);
	return fault_set(why, FAULT_TRANSIENT, "%s: the groups of %.*s: %s", config_string(d->config, "ldap_uri"),
	                 BYTES_FMT(user), ldap_err2string(rc));
}

const struct groups_source groups_ldap = { "LDAP", open_directory, find, close_directory };

bool groups_search(const struct config *config, const struct groups_search *what, struct bytes user,
                   struct buffer *values, struct fault *why)
{
	struct directory d = { .config = config };
	char *base = filled_in(what->base, user, NULL), *filter = filled_in(what->filter, user, NULL);
	int rc = connect_to(&d);

	if (rc == LDAP_SUCCESS)
		rc = add_found(&d, base, filter, what->attribute, values);
	disconnect(&d);
	free(base);
	free(filter);
	return rc == LDAP_SUCCESS || rc == LDAP_NO_SUCH_OBJECT ||
	       fault_set(why, FAULT_TRANSIENT, "%s: %s", config_string(config, "ldap_uri"), ldap_err2string(rc));
}
