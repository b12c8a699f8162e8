/* fe_socketmap.c - Postfix's table lookups. A request stays in the input until it is answered, so that it can be
 * repeated when LDAP or SQL has replied. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_address.h"
#include "fe_mta.h"
#include "line_session.h"
#include "naming.h"
#include "registry.h"
#include "socketmap.h"

struct fe_socketmap {
	struct fe_session base;
	struct conn *conn;
	struct fe_lookup lookup;
	bool is_ending;
};

/* Each appends its value for KEY to VALUE. An empty value means that KEY is not found. */
typedef enum fe_address_result map_fn(struct fe_lookup *l, struct bytes key, struct buffer *value);

static enum fe_address_result look_up_domain(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	buffer_add(value, key);
	return key.n > 0 && bytes_find(key, '@') == key.n ? fe_address_domain(l, key) : FE_ADDRESS_UNKNOWN;
}

/* Postfix also looks up the addresses of other sites, which must not match a user or an alias by their local part. */
static enum fe_address_result resolve_own_address(struct fe_lookup *l, struct bytes address)
{
	const enum fe_address_result result = fe_address_is_ours(l, address);

	return result == FE_ADDRESS_FOUND ? fe_address_resolve(l, address) : result;
}

/* A cluster without domain records leaves it to the MTA to ask only for the site's domains. The local form is valid
 * only where the alias map has it. */
static enum fe_address_result look_up_recipient(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	struct registry_txn *t = registry_read();
	const bool has_domains = address_has_domain_records(t);
	enum fe_address_result result;

	registry_end(&t);
	result = has_domains ? resolve_own_address(l, key) : fe_address_resolve(l, key);
	if (!l->is_local_only)
		(void)lmtp_address_write(value, key);
	return result;
}

static void add_to_list(struct buffer *list, const char *item)
{
	buffer_addf(list, "%s%s", list->n > 0 ? "," : "", item);
}

static void add_local_only_address(struct buffer *list, struct bytes address)
{
	const size_t at = bytes_rfind(address, '@');
	struct buffer marked = { 0 };

	buffer_addf(&marked, "%.*s" ADDRESS_LOCAL_ONLY "%.*s", BYTES_FMT(bytes_sub(address, 0, at)),
	            BYTES_FMT(bytes_from(address, at)));
	add_to_list(list, "");
	(void)lmtp_address_write(list, buffer_bytes(&marked));
	buffer_fini(&marked);
}

/* Only aliases that forward are found; LMTP expands the others, so that Sieve sees them. The local form maps to itself,
 * which ends Postfix's recursion before it tries the address without its detail. */
static enum fe_address_result look_up_alias(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	const enum fe_address_result result = resolve_own_address(l, key);
	size_t forwards = 0;

	for (size_t i = 0; result == FE_ADDRESS_FOUND && i < l->targets.count; i++) {
		if (l->targets.at[i].kind != TARGET_FORWARD)
			continue;
		forwards++;
		if (!l->is_local_only)
			add_to_list(value, l->targets.at[i].value);
	}
	if (forwards > 0 && forwards < l->targets.count)
		add_local_only_address(value, l->address);
	return result;
}

/* Postfix would split a name with a space or a comma into the names of other users. */
static enum fe_address_result look_up_sender(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	const enum fe_address_result result = resolve_own_address(l, key);

	if (result != FE_ADDRESS_FOUND || l->is_catch_all || l->is_local_only)
		return result;
	for (size_t i = 0; i < (l->has_owner ? 1 : l->targets.count); i++) {
		const struct address_target *target = &l->targets.at[i];

		if (target->kind == TARGET_ACCOUNT && strpbrk(target->user, " ,") == NULL)
			add_to_list(value, target->user);
	}
	return result;
}

/* KEY is quoted as in SMTP. Postfix's shorter keys, "local" and "@domain", are never found: the complete address has
 * had the complete answer. */
static enum fe_address_result look_up_address(map_fn *fn, struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	enum fe_address_result result = FE_ADDRESS_UNKNOWN;
	struct buffer line = { 0 };
	struct arena a = { 0 };
	struct lmtp_command rcpt;
	struct fault why;

	buffer_add_str(&line, "RCPT TO:<");
	buffer_add(&line, key);
	buffer_add_u8(&line, '>');
	if (key.n <= ADDRESS_MAX_LENGTH && lmtp_command_parse(buffer_bytes(&line), &a, &rcpt, &why) == LMTP_PARSE_OK &&
	    address_split(rcpt.address).domain.n > 0 && rcpt.address.p[0] != '@')
		result = fn(l, rcpt.address, value);
	arena_fini(&a);
	buffer_fini(&line);
	return result;
}

static void send_map_reply(struct fe_socketmap *s, enum socketmap_status status, struct bytes text)
{
	struct buffer out = { 0 };

	socketmap_write_reply(&out, status, text);
	conn_write(s->conn, buffer_bytes(&out));
	buffer_fini(&out);
}

/* NULL: NAME is not a map of addresses. */
static map_fn *address_map(struct bytes name)
{
	return bytes_equal_str(name, "recipients") ? look_up_recipient
	       : bytes_equal_str(name, "aliases")  ? look_up_alias
	       : bytes_equal_str(name, "senders")  ? look_up_sender
	                                           : NULL;
}

/* False: LDAP, SQL or the directory has yet to answer. */
static bool answer_request(struct fe_socketmap *s, const struct socketmap_request *request)
{
	map_fn *fn = address_map(request->map);
	const uint64_t mark = on_demand_mark();
	struct buffer value = { 0 };
	enum fe_address_result result;

	if (fn == NULL && !bytes_equal_str(request->map, "domains")) {
		send_map_reply(s, SOCKETMAP_PERM, BYTES_LIT("the maps are domains, recipients, aliases and senders"));
		return true;
	}
	result = fn != NULL ? look_up_address(fn, &s->lookup, request->key, &value)
	                    : look_up_domain(&s->lookup, request->key, &value);
	result = fe_lookup_check(&s->lookup, mark, result);
	if (result == FE_ADDRESS_DEFERRED)
		send_map_reply(s, SOCKETMAP_TEMP, bytes_of(s->lookup.why.what));
	else if (result == FE_ADDRESS_UNKNOWN && (fn == look_up_recipient || fn == look_up_sender) &&
	         naming_disagrees(s->lookup.fe->config, NULL))
		send_map_reply(s, SOCKETMAP_TEMP, BYTES_LIT("this frontend's naming rules are not the site's"));
	else if (result == FE_ADDRESS_FOUND && value.n > 0)
		send_map_reply(s, SOCKETMAP_OK, buffer_bytes(&value));
	else if (result != FE_ADDRESS_WAITS)
		send_map_reply(s, SOCKETMAP_NOTFOUND, BYTES_NONE);
	buffer_fini(&value);
	if (result != FE_ADDRESS_WAITS)
		fe_lookup_end(&s->lookup);
	return result != FE_ADDRESS_WAITS;
}

static void end_socketmap(struct fe_socketmap *s)
{
	s->is_ending = true;
	fe_lookup_end(&s->lookup);
	conn_close(s->conn);
}

static void read_map_requests(struct conn *c, void *arg)
{
	struct fe_socketmap *s = arg;
	const uint64_t until = line_session_slice_end();
	enum socketmap_parse parsed = SOCKETMAP_COMPLETE;
	struct socketmap_request request;

	while (!s->is_ending && !conn_is_full(c) && conn_has_time(c, until, NULL) &&
	       (parsed = socketmap_parse(conn_input(c), &request)) == SOCKETMAP_COMPLETE) {
		if (!answer_request(s, &request)) {
			conn_pause(c, true);
			return;
		}
		conn_consume(c, request.size);
	}
	conn_set_timeout(c, conn_input(c).n > 0 ? MTA_REQUEST_MS : MTA_IDLE_MS);
	if (parsed == SOCKETMAP_MALFORMED) {
		fe_mta_log_violation(conn_peer(c), "socketmap");
		send_map_reply(s, SOCKETMAP_PERM, BYTES_LIT("the request is not a netstring, or is too long"));
		end_socketmap(s);
	}
}

static void resume_socketmap(void *arg)
{
	struct fe_socketmap *s = arg;

	conn_pause(s->conn, false);
}

static void dismiss_socketmap(struct fe_session *base, enum fe_notice why)
{
	(void)why;
	end_socketmap(LIST_OBJECT(base, struct fe_socketmap, base));
}

static void free_socketmap(struct conn *c, void *arg, const struct fault *why)
{
	struct fe_socketmap *s = arg;

	(void)c;
	(void)why;
	fe_lookup_end(&s->lookup);
	list_remove(&s->base.in_shard);
	free(s);
}

void fe_socketmap_accept(struct conn *c, void *frontend)
{
	static const struct conn_events map_events = { .on_input = read_map_requests, .on_closed = free_socketmap };
	static const struct fe_session_class map_class = { .notice = dismiss_socketmap };
	struct fe_socketmap *s;

	if (!fe_mta_admit(frontend, c, "socketmap"))
		return;
	s = must_calloc(1, sizeof(*s));
	s->conn = c;
	s->lookup = (struct fe_lookup){ .fe = frontend, .asker = { .wake = resume_socketmap, .arg = s } };
	fe_session_begin(&s->base, &map_class, frontend, c);
	conn_set_events(c, &map_events, s);
	if (s->base.shard->is_ending)
		end_socketmap(s);
}
