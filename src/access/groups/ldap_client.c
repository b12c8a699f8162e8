/* ldap_client.c - no result is cut silently, because a partial list of groups would void a denial. If a
 * server fails, the search starts again at the next one.
 *
 * libldap never follows referrals. They are followed here, and only with a URL from the configuration, so that a
 * directory entry cannot make Roost send its password elsewhere or without TLS. */
#include "ldap_client.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "arena.h"
#include "clock.h"
#include "groups.h"
#include "log.h"

#define PAGE_ENTRIES 500
#define MAX_REQUESTS 1000 /* pages, ranges and referrals of one search */
#define MAX_TIMEOUTS 10   /* one search takes at most this many times `ldap_timeout` */
#define MAX_HOPS 5
#define ANY_ENTRY "(objectClass=*)"

static const struct ldap_query root_dse = { "", LDAP_SCOPE_BASE, ANY_ENTRY, LDAP_NO_ATTRS, NULL };

/* New connections begin with the server that answered last, on whichever thread. */
static atomic_size_t last_good_server;

struct ldap_search {
	const struct config *config;
	struct ldap_found *found;
	struct fault *why;
	struct arena arena;
	uint64_t deadline_ms;
	unsigned requests, hops;
	bool is_probe;
	int rc; /* of the last request */
};

static bool search_pages(struct ldap_search *s, struct ldap_link *l, const struct ldap_query *q);

/* URL number I of KEY, in A; NULL after the last. Spaces and commas separate them, as in libldap. */
static const char *configured_url(struct arena *a, const struct config *c, const char *key, size_t i)
{
	for (const char *p = config_string(c, key); p != NULL && *(p += strspn(p, " \t,")) != '\0'; i--) {
		const size_t n = strcspn(p, " \t,");

		if (i == 0)
			return arena_str(a, bytes_make(p, n));
		p += n;
	}
	return NULL;
}

static bool fail_request(struct ldap_search *s)
{
	const int rc = s->rc;

	if (rc == LDAP_SIZELIMIT_EXCEEDED || rc == LDAP_ADMINLIMIT_EXCEEDED)
		return fault_set(s->why, FAULT_OPERATOR, "%s: raise the server's limit for paged searches",
		                 libldap.ldap_err2string(rc));
	if (rc == LDAP_NO_SUCH_OBJECT || rc == LDAP_INVALID_DN_SYNTAX)
		return fault_set(s->why, FAULT_OPERATOR, "the base does not exist, or ldap_bind_dn may not see it (%s)",
		                 libldap.ldap_err2string(rc));
	if (rc == LDAP_TIMELIMIT_EXCEEDED)
		return fault_set(s->why, FAULT_LIMIT, "%s", libldap.ldap_err2string(rc));
	/* Another server may do better. But one that refuses only its root DSE must pass the probe. */
	if ((rc < 0 && rc != LDAP_FILTER_ERROR) || rc == LDAP_BUSY || rc == LDAP_UNAVAILABLE ||
	    (!s->is_probe && (rc == LDAP_OTHER || rc == LDAP_OPERATIONS_ERROR || rc == LDAP_UNWILLING_TO_PERFORM)))
		return fault_set(s->why, FAULT_TRANSIENT, "%s", libldap.ldap_err2string(rc));
	return fault_set(s->why, FAULT_OPERATOR, "%s", libldap.ldap_err2string(rc));
}

static bool may_request(struct ldap_search *s)
{
	if (++s->requests > MAX_REQUESTS)
		return fault_set(s->why, FAULT_OPERATOR, "the search needs more than %d requests", MAX_REQUESTS);
	return clock_mono_ms() < s->deadline_ms ||
	       fault_set(s->why, FAULT_LIMIT, "the search takes more than %d times ldap_timeout", MAX_TIMEOUTS);
}

/* ---- values ---- */

static bool collect_values(struct ldap_search *s, struct ldap_link *l, LDAPMessage *entry, const char *attribute)
{
	struct berval **values = libldap.ldap_get_values_len(l->ld, entry, attribute);
	struct buffer *to = &s->found->values;

	for (size_t i = 0; values != NULL && values[i] != NULL; i++) {
		const struct bytes value = bytes_make(values[i]->bv_val, values[i]->bv_len);

		if (value.n > 0 && bytes_find(value, '\t') == value.n) {
			buffer_add(to, value);
			buffer_add_u8(to, '\t');
		}
	}
	libldap.ldap_value_free_len(values);
	return to->n <= GROUPS_MAX_RESULT_BYTES ||
	       fault_set(s->why, FAULT_OPERATOR, "the result is larger than %u bytes", GROUPS_MAX_RESULT_BYTES);
}

/* The name under which ENTRY has a part of ATTRIBUTE's values, such as "member;range=0-1499". NULL: it has none. */
static const char *ranged_name(struct ldap_search *s, struct ldap_link *l, LDAPMessage *entry, const char *attribute)
{
	const char *found = NULL;
	BerElement *position = NULL;

	for (char *name = libldap.ldap_first_attribute(l->ld, entry, &position); name != NULL;
	     name = libldap.ldap_next_attribute(l->ld, entry, position)) {
		if (bytes_starts_nocase(bytes_of(name), bytes_of(attribute)) &&
		    bytes_starts_nocase(bytes_from(bytes_of(name), strlen(attribute)), BYTES_LIT(";range=")))
			found = arena_str(&s->arena, bytes_of(name));
		libldap.ldap_memfree(name);
	}
	libldap.ber_free(position, 0);
	return found;
}

bool ldap_range_advance(struct bytes name, uint64_t *next)
{
	const struct bytes range = bytes_from(name, bytes_find(name, '=') + 1);
	const struct bytes end = bytes_from(range, bytes_find(range, '-') + 1);
	const bool is_last = bytes_equal_str(end, "*");
	uint64_t first, last = 0;

	if (!bytes_to_u64(bytes_sub(range, 0, bytes_find(range, '-')), UINT32_MAX, &first) || first != *next ||
	    (!is_last && (!bytes_to_u64(end, UINT32_MAX, &last) || last < first)))
		return false;
	*next = is_last ? 0 : last + 1;
	return true;
}

static bool collect_range(struct ldap_search *s, struct ldap_link *l, LDAPMessage *entry, const char *attribute,
                          uint64_t *next)
{
	const char *name = entry == NULL ? NULL : ranged_name(s, l, entry, attribute);

	if (!ldap_range_advance(bytes_of(name), next))
		return fault_set(s->why, FAULT_OPERATOR, "the server did not send the values of %s from number %llu on",
		                 attribute, (unsigned long long)*next);
	return collect_values(s, l, entry, name);
}

/* MS-ADTS section 3.1.1.3.1.3.3. */
static bool collect_ranges(struct ldap_search *s, struct ldap_link *l, LDAPMessage *entry, const char *dn,
                           const char *attribute)
{
	uint64_t next = 0;
	bool ok = collect_range(s, l, entry, attribute, &next);

	while (ok && next > 0 && (ok = may_request(s))) {
		const char *rest = arena_printf(&s->arena, "%s;range=%llu-*", attribute, (unsigned long long)next);
		LDAPMessage *answer;

		s->rc = ldap_link_search(l, dn, LDAP_SCOPE_BASE, ANY_ENTRY, (const char *[]){ rest, NULL }, NULL,
		                         &answer);
		ok = s->rc == LDAP_SUCCESS
		             ? collect_range(s, l, libldap.ldap_first_entry(l->ld, answer), attribute, &next)
		             : fail_request(s);
		(void)libldap.ldap_msgfree(answer);
	}
	return ok;
}

static bool collect_entry(struct ldap_search *s, struct ldap_link *l, LDAPMessage *entry, const struct ldap_query *q)
{
	const char *attribute = q->attribute;
	char *dn = libldap.ldap_get_dn(l->ld, entry);
	bool ok;

	if (dn == NULL)
		return fault_set(s->why, FAULT_OPERATOR, "the server sent a malformed entry");
	for (size_t i = 0; s->found->dn == NULL && q->attributes != NULL && i < LDAP_MAX_ATTRIBUTES; i++) {
		if (q->attributes[i] != NULL)
			s->found->attributes[i] = libldap.ldap_get_values_len(l->ld, entry, q->attributes[i]);
	}
	if (s->found->dn == NULL)
		s->found->dn = must_strdup(dn);
	else if (strcmp(s->found->dn, dn) != 0)
		s->found->has_several = true;
	ok = ranged_name(s, l, entry, attribute) != NULL ? collect_ranges(s, l, entry, dn, attribute)
	                                                 : collect_values(s, l, entry, attribute);
	libldap.ldap_memfree(dn);
	return ok;
}

/* ---- referrals ---- */

static bool has_standard_port(const LDAPURLDesc *url)
{
	return url->lud_port == LDAP_PORT || url->lud_port == LDAPS_PORT;
}

/* The configured URL of the server that TARGET names; NULL: there is none. */
static const char *trusted_url(struct ldap_search *s, const LDAPURLDesc *target)
{
	static const char *const keys[] = { "ldap_uri", "ldap_referral_uri" };
	const char *text;

	for (size_t k = 0; k < sizeof(keys) / sizeof(keys[0]); k++) {
		for (size_t i = 0; (text = configured_url(&s->arena, s->config, keys[k], i)) != NULL; i++) {
			LDAPURLDesc *url = NULL;
			const bool is_same = libldap.ldap_url_parse(text, &url) == LDAP_URL_SUCCESS &&
			                     bytes_equal_nocase(bytes_of(url->lud_host), bytes_of(target->lud_host)) &&
			                     (url->lud_port == target->lud_port ||
			                      (has_standard_port(url) && has_standard_port(target)));

			libldap.ldap_free_urldesc(url);
			if (is_same)
				return text;
		}
	}
	return NULL;
}

static bool search_referred(struct ldap_search *s, const char *url, const LDAPURLDesc *target, struct ldap_query q)
{
	struct ldap_link link;
	bool ok;

	if (s->hops == MAX_HOPS)
		return fault_set(s->why, FAULT_OPERATOR, "more than %d referrals in a row", MAX_HOPS);
	if (!may_request(s))
		return false;
	if (target->lud_dn != NULL && target->lud_dn[0] != '\0')
		q.base = target->lud_dn;
	if (target->lud_filter != NULL)
		q.filter = target->lud_filter;
	s->hops++;
	ok = ldap_link_open(&link, s->config, url, s->why) == LDAP_SUCCESS && search_pages(s, &link, &q);
	s->hops--;
	ldap_link_close(&link);
	if (!ok && s->why->kind == FAULT_TRANSIENT) {
		s->why->kind = FAULT_LIMIT;
		(void)fault_context(s->why, "referral to %s", url);
	}
	return ok;
}

/* URLS are alternatives (RFC 4511 section 4.1.10). */
static bool follow_referral(struct ldap_search *s, char **urls, const struct ldap_query *q)
{
	const char *first = urls != NULL && urls[0] != NULL ? urls[0] : "an unnamed server";
	bool ok = false;

	if (!config_switch(s->config, "ldap_referrals"))
		return fault_set(s->why, FAULT_OPERATOR, "ldap_referrals is off, and the server refers to %s", first);
	(void)fault_set(s->why, FAULT_OPERATOR, "the server refers to one that is not in ldap_referral_uri: %s", first);
	for (size_t i = 0; !ok && urls != NULL && urls[i] != NULL; i++) {
		LDAPURLDesc *target = NULL;
		const char *url = libldap.ldap_url_parse(urls[i], &target) == LDAP_URL_SUCCESS ? trusted_url(s, target)
		                                                                               : NULL;

		ok = url != NULL && search_referred(s, url, target, *q);
		libldap.ldap_free_urldesc(target);
	}
	return ok;
}

/* Active Directory refers to these partitions in every search from a domain's root. They hold no users or groups. */
static bool is_system_partition(const char *url)
{
	return strcasestr(url, "/DC=DomainDnsZones,") != NULL || strcasestr(url, "/DC=ForestDnsZones,") != NULL ||
	       strcasestr(url, "/CN=Configuration,") != NULL;
}

/* A part of the subtree is on another server (RFC 4511 section 4.5.3). */
static bool follow_reference(struct ldap_search *s, struct ldap_link *l, LDAPMessage *reference, struct ldap_query q)
{
	static atomic_bool has_warned;
	char **urls = NULL;
	bool ok = true;

	if (libldap.ldap_parse_reference(l->ld, reference, &urls, NULL, 0) != LDAP_SUCCESS || urls == NULL ||
	    urls[0] == NULL)
		ok = fault_set(s->why, FAULT_OPERATOR, "the server sent a malformed referral");
	if (q.scope == LDAP_SCOPE_ONELEVEL)
		q.scope = LDAP_SCOPE_BASE;
	if (ok && !is_system_partition(urls[0])) {
		s->found->is_partial = !config_switch(s->config, "ldap_referrals");
		if (!s->found->is_partial)
			ok = follow_referral(s, urls, &q);
		else if (!atomic_exchange(&has_warned, true))
			log_event(LOG_WARNING, "groups.referral.ignored", LOG_STR("url", urls[0]));
	}
	libldap.ber_memvfree((void **)urls);
	return ok;
}

/* ---- pages ---- */

/* Collect a successful ANSWER, or follow it if it is a referral. COOKIE is set if there are more pages. */
static bool collect_page(struct ldap_search *s, struct ldap_link *l, const struct ldap_query *q, LDAPMessage *answer,
                         struct berval *cookie)
{
	LDAPControl **controls = NULL, *paging;
	char **urls = NULL;
	ber_int_t estimate;
	int result = LDAP_SUCCESS;
	bool ok;

	s->rc = libldap.ldap_parse_result(l->ld, answer, &result, NULL, NULL, &urls, &controls, 0);
	paging = libldap.ldap_control_find(LDAP_CONTROL_PAGEDRESULTS, controls, NULL);
	if (s->rc == LDAP_SUCCESS && paging != NULL)
		s->rc = libldap.ldap_parse_pageresponse_control(l->ld, paging, &estimate, cookie);
	ok = s->rc == LDAP_SUCCESS || fail_request(s);
	for (LDAPMessage *m = libldap.ldap_first_message(l->ld, answer); ok && m != NULL;
	     m = libldap.ldap_next_message(l->ld, m)) {
		if (libldap.ldap_msgtype(m) == LDAP_RES_SEARCH_ENTRY)
			ok = collect_entry(s, l, m, q);
		else if (libldap.ldap_msgtype(m) == LDAP_RES_SEARCH_REFERENCE)
			ok = follow_reference(s, l, m, *q);
	}
	if (ok && result == LDAP_REFERRAL)
		ok = follow_referral(s, urls, q);
	libldap.ber_memvfree((void **)urls);
	libldap.ldap_controls_free(controls);
	return ok;
}

static bool search_page(struct ldap_search *s, struct ldap_link *l, const struct ldap_query *q, struct berval *cookie)
{
	const bool is_first = cookie->bv_len == 0;
	const char *names[LDAP_MAX_ATTRIBUTES + 2] = { q->attribute };
	LDAPControl *paging = NULL;
	LDAPMessage *answer = NULL;
	bool ok;

	for (size_t i = 0, n = 1; q->attributes != NULL && i < LDAP_MAX_ATTRIBUTES; i++) {
		if (q->attributes[i] != NULL)
			names[n++] = q->attributes[i];
	}
	s->rc = libldap.ldap_create_page_control(l->ld, PAGE_ENTRIES, is_first ? NULL : cookie, 0, &paging);
	libldap.ber_memfree(cookie->bv_val);
	*cookie = (struct berval){ 0 };
	if (s->rc == LDAP_SUCCESS)
		s->rc = ldap_link_search(l, q->base, q->scope, q->filter, names, paging, &answer);
	/* That is how slapd answers if its limits forbid paging, or pages of this size. */
	if (s->rc == LDAP_ADMINLIMIT_EXCEEDED && is_first) {
		(void)libldap.ldap_msgfree(answer);
		s->rc = ldap_link_search(l, q->base, q->scope, q->filter, names, NULL, &answer);
	}
	s->found->lacks_base = is_first && s->hops == 0 &&
	                       (s->rc == LDAP_NO_SUCH_OBJECT || s->rc == LDAP_INVALID_DN_SYNTAX);
	ok = s->rc == LDAP_SUCCESS || s->rc == LDAP_REFERRAL ? collect_page(s, l, q, answer, cookie) : fail_request(s);
	(void)libldap.ldap_msgfree(answer);
	if (paging != NULL)
		libldap.ldap_control_free(paging);
	return ok;
}

static bool search_pages(struct ldap_search *s, struct ldap_link *l, const struct ldap_query *q)
{
	struct berval cookie = { 0 };
	bool ok;

	do
		ok = may_request(s) && search_page(s, l, q, &cookie);
	while (ok && cookie.bv_len > 0);
	libldap.ber_memfree(cookie.bv_val);
	return ok;
}

/* ---- servers ---- */

static bool search_server(struct ldap_search *s, struct ldap_client *c, const struct ldap_query *q)
{
	const char *url = configured_url(&s->arena, c->config, "ldap_uri", c->server);

	ldap_found_fini(s->found);
	s->requests = 0;
	s->deadline_ms = clock_mono_ms() + MAX_TIMEOUTS * config_number(c->config, "ldap_timeout") * 1000;
	if ((c->link.ld != NULL || (s->rc = ldap_link_open(&c->link, c->config, url, s->why)) == LDAP_SUCCESS) &&
	    search_pages(s, &c->link, q))
		return true;
	/* A search that was given up may have left a part of its answer on the connection. */
	if (!s->found->lacks_base)
		ldap_client_close(c);
	return fault_context(s->why, "%s", url);
}

bool ldap_client_search(struct ldap_client *c, const struct ldap_query *q, struct ldap_found *found, struct fault *why)
{
	struct ldap_search s = { .config = c->config, .found = found, .why = why, .is_probe = q == &root_dse };
	size_t count = 0, next = last_good_server;
	bool ok = false;

	if (!ldap_library_load(why)) {
		why->kind = FAULT_TRANSIENT;
		return false;
	}
	while (configured_url(&s.arena, c->config, "ldap_uri", count) != NULL)
		count++;
	(void)fault_set(why, FAULT_TRANSIENT, "ldap_uri is empty");
	/* A server or a firewall may have dropped an idle connection, so its failure does not rule the server out. */
	if (c->link.ld != NULL) {
		ok = search_server(&s, c, q);
		next = c->server + (s.rc == LDAP_TIMEOUT);
	}
	for (size_t i = 0; !ok && why->kind == FAULT_TRANSIENT && i < count; i++) {
		c->server = (next + i) % count;
		ok = search_server(&s, c, q);
	}
	if (ok || why->kind != FAULT_TRANSIENT)
		last_good_server = c->server;
	arena_fini(&s.arena);
	return ok;
}

static int bind_as_user(struct ldap_client *c, const char *url, const char *dn, struct bytes password,
                        struct fault *why)
{
	int rc;

	if (c->binds.ld == NULL && ldap_link_open(&c->binds, c->config, url, why) != LDAP_SUCCESS)
		return LDAP_SERVER_DOWN;
	rc = ldap_link_bind(&c->binds, dn, password, why);
	if (rc < 0)
		ldap_link_close(&c->binds);
	return rc;
}

bool ldap_client_check_password(struct ldap_client *c, const char *dn, struct bytes password, bool *is_right_r,
                                struct fault *why)
{
	struct arena a = { 0 };
	const char *url;
	bool was_open;
	int rc;

	/* Servers accept these as an anonymous bind (RFC 4513 section 5.1.2). */
	*is_right_r = false;
	if (password.n == 0 || dn[0] == '\0' || bytes_find(password, '\0') < password.n)
		return true;
	url = configured_url(&a, c->config, "ldap_uri", c->server);
	was_open = c->binds.ld != NULL;
	rc = bind_as_user(c, url, dn, password, why);
	if (rc < 0 && was_open)
		rc = bind_as_user(c, url, dn, password, why);
	if (rc != LDAP_SUCCESS)
		(void)fault_context(why, "%s", url);
	arena_fini(&a);
	*is_right_r = rc == LDAP_SUCCESS;
	if (rc > 0 && rc != LDAP_BUSY && rc != LDAP_UNAVAILABLE)
		why->kind = FAULT_OPERATOR;
	/* Servers report a locked account, or one without a password, with the last three. */
	return rc == LDAP_SUCCESS || rc == LDAP_INVALID_CREDENTIALS || rc == LDAP_INAPPROPRIATE_AUTH ||
	       rc == LDAP_UNWILLING_TO_PERFORM || rc == LDAP_CONSTRAINT_VIOLATION;
}

bool ldap_client_is_up(struct ldap_client *c, struct fault *why)
{
	struct ldap_found found = { 0 };
	const bool is_up = ldap_client_search(c, &root_dse, &found, why) || why->kind != FAULT_TRANSIENT;

	ldap_found_fini(&found);
	return is_up;
}

void ldap_client_close(struct ldap_client *c)
{
	ldap_link_close(&c->link);
	ldap_link_close(&c->binds);
}

void ldap_found_fini(struct ldap_found *found)
{
	for (size_t i = 0; i < LDAP_MAX_ATTRIBUTES; i++) {
		if (found->attributes[i] != NULL)
			libldap.ldap_value_free_len(found->attributes[i]);
	}
	free(found->dn);
	buffer_fini(&found->values);
	*found = (struct ldap_found){ 0 };
}

static bool check_urls(const struct config *c, const char *key, bool *uses_tls, struct fault *why)
{
	struct arena a = { 0 };
	const char *text;
	bool ok = true;

	for (size_t i = 0; ok && (text = configured_url(&a, c, key, i)) != NULL; i++) {
		LDAPURLDesc *url = NULL;

		if (libldap.ldap_url_parse(text, &url) != LDAP_URL_SUCCESS)
			ok = config_fault(c, key, why, "entry %zu is not a URL such as ldaps://ldap.example.org/",
			                  i + 1);
		*uses_tls = *uses_tls || libldap.ldap_is_ldaps_url(text);
		libldap.ldap_free_urldesc(url);
	}
	arena_fini(&a);
	return ok;
}

bool ldap_client_check(const struct config *c, struct fault *why)
{
	bool uses_tls = config_switch(c, "ldap_start_tls");

	return ldap_library_load(why) && check_urls(c, "ldap_uri", &uses_tls, why) &&
	       check_urls(c, "ldap_referral_uri", &uses_tls, why) && (!uses_tls || ldap_link_check(c, why));
}

void *ldap_client_new(const struct config *config)
{
	struct ldap_client *c = must_calloc(1, sizeof(*c));

	c->config = config;
	return c;
}

void ldap_client_free(void *client)
{
	ldap_client_close(client);
	free(client);
}
