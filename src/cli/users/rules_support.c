/* rules_support.c - the master reports its policy in its response to XSCRIPTS. The other members serve no IMAP, so
 * their status shows whether they could apply the rules after a failover. */
#include "rules_support.h"

#include <jansson.h>
#include <string.h>

#include "account_rules.h"
#include "http_get.h"
#include "masters.h"
#include "names.h"
#include "sieve.h"

#define STATUS_TIMEOUT_MS 1000

struct server_policy {
	bool is_reported, allows_vacation, has_mta;
	uint64_t max_addresses;
};

/* "* XRULES max-addresses [VACATION] [MTA]" */
static void note_policy(void *arg, const struct imap_value *word)
{
	struct server_policy *p = arg;

	if (!imap_value_is(word, "XRULES") || !bytes_to_u64(imap_value_text(word->next), UINT32_MAX, &p->max_addresses))
		return;
	p->is_reported = true;
	for (const struct imap_value *v = word->next; v != NULL; v = v->next) {
		p->allows_vacation |= imap_value_is(v, "VACATION");
		p->has_mta |= imap_value_is(v, "MTA");
	}
}

static bool ask_master(struct masters *m, const char *user, const char *server, struct server_policy *p,
                       struct fault *why)
{
	struct imap_client *client = masters_client(m, bytes_of(server), why);

	return client != NULL &&
	       (imap_admin_ask_scripts(client, bytes_of(user), note_policy, p, why) || imap_client_is_too_old(why));
}

bool rules_support_lacks_field(const struct cluster_node *n, const char *field)
{
	json_t *status = n->is_up ? http_get_status_page(n->at.at[SERVICE_ADMIN], STATUS_TIMEOUT_MS) : NULL;
	const bool is_old = status != NULL && json_object_get(status, field) == NULL;

	json_decref(status);
	return is_old;
}

static bool has_old_replica(const struct masters *m, const char *server)
{
	const struct services *master = masters_address(m, bytes_of(server));

	for (size_t i = 0; i < m->cluster.member_count; i++) {
		const struct cluster_node *n = &m->cluster.members[i];

		if (bytes_equal_nocase_str(bytes_of(n->server), server) && &n->at != master &&
		    rules_support_lacks_field(n, "user_rules"))
			return true;
	}
	return false;
}

/* Returns the code of the problem, which WHY describes, or NULL. */
static const char *read_policy(const struct config *config, const char *user, const char *server,
                               struct server_policy *p, struct fault *why)
{
	const char *code = NULL;
	struct masters m;

	if (server[0] == '\0') {
		(void)fault_set(why, FAULT_LIMIT, "%s has no INBOX", user);
		return "no_mailbox";
	}
	if (!masters_open(&m, config, why) ||
	    (cluster_server(&m.cluster, bytes_of(server)) != NULL && !ask_master(&m, user, server, p, why))) {
		why->kind = FAULT_TRANSIENT;
		(void)fault_context(why, "the user's server cannot be asked");
		code = "unreachable";
	} else if (!p->is_reported || has_old_replica(&m, server)) {
		(void)fault_set(
			why, FAULT_LIMIT,
			"%s runs Cyrus or an earlier version of Roost, which ignores this setting; upgrade all its members",
			server);
		code = "old_server";
	} else if (!p->has_mta) {
		(void)fault_set(why, FAULT_LIMIT, "%s cannot send mail: its `sendmail` program is missing", server);
		code = "no_mta";
	}
	masters_close(&m);
	return code;
}

struct rules_support rules_support_vacation(const struct config *config, const char *user, const char *server)
{
	struct server_policy p = { .is_reported = false };
	struct rules_support s = { .problem_code = NULL };

	s.problem_code = read_policy(config, user, server, &p, &s.problem);
	if (p.is_reported && !p.allows_vacation) {
		(void)fault_set(&s.problem, FAULT_LIMIT,
		                "this site allows no automatic replies (see sieve_extensions)");
		s.problem_code = "forbidden";
	}
	return s;
}

struct rules_support rules_support_forwarding(const struct config *config, const char *user, const char *server,
                                              size_t count)
{
	struct server_policy p = { .is_reported = false };
	struct rules_support s = { .problem_code = NULL };

	s.problem_code = read_policy(config, user, server, &p, &s.problem);
	s.max_addresses = (size_t)p.max_addresses;
	if (!p.is_reported || (s.max_addresses > 0 && count <= s.max_addresses))
		return s;
	if (s.max_addresses == 0)
		(void)fault_set(&s.problem, FAULT_LIMIT,
		                "this site allows no forwarding (see user_forwarding and sieve_max_redirects)");
	else
		(void)fault_set(&s.problem, FAULT_LIMIT,
		                "this site allows forwarding to at most %zu addresses (limit: sieve_max_redirects)",
		                s.max_addresses);
	s.problem_code = "forbidden";
	return s;
}

bool rules_support_check_addresses(const char *const *addresses, size_t count, struct fault *why)
{
	if (count > MAX_FORWARD_ADDRESSES)
		return fault_set(why, FAULT_CLIENT, "mail can be forwarded to at most %d addresses",
		                 MAX_FORWARD_ADDRESSES);
	for (size_t i = 0; i < count; i++) {
		if (!sieve_is_address(bytes_of(addresses[i])))
			return fault_set(why, FAULT_CLIENT, "address %zu is not of the form name@example.org", i + 1);
		for (size_t earlier = 0; earlier < i; earlier++) {
			if (bytes_equal_nocase_str(bytes_of(addresses[i]), addresses[earlier]))
				return fault_set(why, FAULT_CLIENT, "address %zu repeats address %zu", i + 1,
				                 earlier + 1);
		}
	}
	return true;
}

bool rules_support_is_uncertain(const struct rules_support *s)
{
	const struct bytes code = bytes_of(s->problem_code);

	return bytes_equal_str(code, "unreachable") || bytes_equal_str(code, "old_server");
}

bool rules_support_is_forbidden(const struct rules_support *s)
{
	return s->problem_code != NULL && strcmp(s->problem_code, "forbidden") == 0;
}
