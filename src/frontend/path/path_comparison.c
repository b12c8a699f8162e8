/* path_comparison.c - finds the ports at which Postfix or nginx presents another certificate than the frontend.
 *
 * Each round asks for public_name, and for a name of one further certificate in turn. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "clock.h"
#include "file.h"
#include "json.h"
#include "path_certificate.h"
#include "path_private.h"
#include "tls_public.h"

/* deploy-certificate lists there the fingerprints of the certificates that it has given to the programs. */
#define DEPLOYED_LIST ".deployed"
#define MAX_DEPLOYED_LIST_SIZE (256u << 10)

static const struct tls_part {
	const char *name, *scheme;
	const char *port; /* NULL: the one that the round has checked */
} tls_parts[] = {
	{ "smtp", "smtp", NULL },
	{ "submission", "smtp", NULL },
	{ "submissions", "smtps", NULL },
	{ "nginx", "https", "443" },
};

/* A name, and the frontend's certificate for it. */
struct comparison {
	struct mail_path *path;
	struct path_round *round;
	uint64_t deadline_ms;
	const char *name;
	struct buffer chain;
	char fingerprint[TLS_FINGERPRINT_SIZE];
};

static const struct path_part *find_passed_part(const struct path_round *r, const char *name)
{
	for (size_t i = 0; i < r->count; i++) {
		if (strcmp(r->parts[i].name, name) == 0 && r->parts[i].state == PATH_PASSED)
			return &r->parts[i];
	}
	return NULL;
}

static const char *tls_address_of(struct path_round *r, const struct path_part *part, const char *port)
{
	const struct bytes address = bytes_of(part->address);

	if (port == NULL)
		return part->address;
	return arena_printf(&r->arena, "%.*s:%s", BYTES_FMT(bytes_sub(address, 0, bytes_rfind(address, ':'))), port);
}

static bool was_deployed(const struct comparison *c, const char *fingerprint)
{
	const char *dir = config_string(c->path->fe->config, "tls_public_dir");
	struct buffer list = { 0 };
	bool is_listed = false;

	if (dir == NULL)
		return false;
	if (file_read_all(arena_printf(&c->round->arena, "%s/" DEPLOYED_LIST, dir), MAX_DEPLOYED_LIST_SIZE, &list, NULL,
	                  NULL))
		is_listed = bytes_search(buffer_bytes(&list), bytes_of(fingerprint)) < list.n;
	buffer_fini(&list);
	return is_listed;
}

/* A certificate that did not come from Roost is the operator's choice, and counts only if clients would refuse it. */
static bool is_wrong_certificate(const struct comparison *c, struct bytes presented)
{
	char fingerprint[TLS_FINGERPRINT_SIZE];

	if (!tls_public_fingerprint(presented, fingerprint) || strcmp(fingerprint, c->fingerprint) == 0)
		return false;
	if (was_deployed(c, fingerprint))
		return true;
	if (tls_public_examine_chain(presented, c->name).trusted_until_s > 0)
		return false;
	return tls_public_examine_chain(buffer_bytes(&c->chain), c->name).trusted_until_s > 0;
}

static const struct path_mismatch *find_earlier_mismatch(const struct comparison *c, const char *address)
{
	const struct path_round *last = c->path->round;

	for (size_t i = 0; last != NULL && i < last->mismatch_count; i++) {
		const struct path_mismatch *m = &last->mismatches[i];

		if (strcmp(m->name, c->name) == 0 && strcmp(m->address, address) == 0)
			return m;
	}
	return NULL;
}

/* A renewal reaches the programs one after another, so a mismatch is reported only when it has lasted. */
static void compare_port(const struct comparison *c, const struct path_part *part, const struct tls_part *tls)
{
	struct path_round *r = c->round;
	const uint64_t now_ms = clock_mono_ms();
	const uint64_t interval_ms = config_number(c->path->fe->config, "mail_probe_interval_s") * 1000;
	struct path_mismatch m = {
		.part = part, .address = tls_address_of(r, part, tls->port), .name = c->name, .since_ms = now_ms
	};
	const struct path_mismatch *earlier = find_earlier_mismatch(c, m.address);
	struct buffer presented = { 0 };
	bool is_wrong = earlier != NULL; /* without an answer, the last finding stays */

	if (earlier != NULL) {
		m.since_ms = earlier->since_ms;
		m.is_confirmed = earlier->is_confirmed;
	}
	if (now_ms < c->deadline_ms)
		(void)path_ask_certificate(c->path, tls->scheme, m.address, c->name, c->deadline_ms - now_ms,
		                           &presented);
	if (presented.n > 0) {
		is_wrong = is_wrong_certificate(c, buffer_bytes(&presented));
		m.is_confirmed = now_ms - m.since_ms >= MAX(interval_ms, path_timeout_ms(c->path));
	}
	if (is_wrong)
		r->mismatches[r->mismatch_count++] = m;
	buffer_fini(&presented);
}

/* False: the frontend has no valid public certificate for NAME. */
static bool choose_compared_name(struct comparison *c, const char *name)
{
	buffer_clear(&c->chain);
	if (name == NULL || !tls_public_chain_for(c->path->fe->tls, name, &c->chain))
		return false;
	c->name = arena_str(&c->round->arena, bytes_of(name));
	return tls_public_fingerprint(buffer_bytes(&c->chain), c->fingerprint);
}

static void compare_ports(const struct comparison *c)
{
	for (size_t i = 0; i < sizeof(tls_parts) / sizeof(tls_parts[0]) && !c->path->is_stopping; i++) {
		const struct path_part *part = find_passed_part(c->round, tls_parts[i].name);

		if (part != NULL)
			compare_port(c, part, &tls_parts[i]);
	}
}

/* The turn stays with a certificate until all programs present it. */
static void compare_next_certificate(struct comparison *c)
{
	const size_t before = c->round->mismatch_count;
	const char *name = tls_public_name_at(c->path->fe->tls, c->path->compared_certificate, &c->round->arena);
	char compared[TLS_FINGERPRINT_SIZE];

	memcpy(compared, c->fingerprint, sizeof(compared));
	if (choose_compared_name(c, name) && strcmp(compared, c->fingerprint) != 0)
		compare_ports(c);
	if (c->round->mismatch_count == before)
		c->path->compared_certificate++;
}

void path_compare_certificates(struct mail_path *p, struct path_round *r)
{
	struct comparison c = { .path = p, .round = r, .deadline_ms = clock_mono_ms() + path_timeout_ms(p) };

	if (p->fe->tls == NULL)
		return;
	r->mismatches = arena_array(&r->arena, 2 * sizeof(tls_parts) / sizeof(tls_parts[0]), sizeof(*r->mismatches));
	if (choose_compared_name(&c, config_string(p->fe->config, "public_name")))
		compare_ports(&c);
	compare_next_certificate(&c);
	buffer_fini(&c.chain);
}

void path_mismatches_json(const struct path_round *r, struct buffer *to)
{
	json_key(to, "wrong_certificates");
	buffer_add_u8(to, '[');
	for (size_t i = 0; i < r->mismatch_count; i++) {
		const struct path_mismatch *m = &r->mismatches[i];

		if (!m->is_confirmed)
			continue;
		json_sep(to);
		buffer_add_u8(to, '{');
		json_key_string(to, "part", bytes_of(m->part->name));
		json_key_string(to, "title", bytes_of(m->part->title));
		json_key_string(to, "address", bytes_of(m->address));
		json_key_string(to, "name", bytes_of(m->name));
		buffer_add_u8(to, '}');
	}
	buffer_add_u8(to, ']');
}
