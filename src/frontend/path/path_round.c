/* path_round.c - one round: reads the list of programs, checks them concurrently, and turns the results into parts.
 * A failure that another one explains leaves its part unknown, so that the status names only the cause. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "alloc.h"
#include "clock.h"
#include "account.h"
#include "dkim_keys.h"
#include "domain.h"
#include "file.h"
#include "mime.h"
#include "path_private.h"
#include "registry.h"
#include "site_domain.h"
#include "thread.h"
#include "words.h"

#define PATH_MAX_PROGRAMS 32
#define PATH_MAX_LIST_SIZE 16384
#define TRIAL_TIMEOUT_MS 4000
#define PATH_MAX_STAGES 6 /* the parts other than programs and deliveries to known servers */

struct round_work {
	struct mail_path *path;
	struct path_round *round;
	struct path_check checks[PATH_MAX_PROGRAMS];
	size_t count;
};

/* ---- the list ---- */

static bool read_program_line(struct round_work *w, struct bytes line, struct fault *why)
{
	struct path_check c = { .path = w->path, .timeout_ms = path_timeout_ms(w->path) };
	struct bytes name, address, unit, extra;

	if (!words_next(&line, &name) || name.p[0] == '#')
		return true;
	if ((c.program = path_program_find(name)) == NULL)
		return fault_set(why, FAULT_OPERATOR, "\"%.*s\" is not a known program", BYTES_FMT(name));
	if (!words_next(&line, &address) || !words_next(&line, &unit) || words_next(&line, &extra))
		return fault_set(why, FAULT_OPERATOR, "the line of %s is not NAME ADDRESS UNIT", c.program->name);
	if (w->count == PATH_MAX_PROGRAMS)
		return fault_set(why, FAULT_LIMIT, "it has more than %d programs", PATH_MAX_PROGRAMS);
	c.address = arena_str(&w->round->arena, address);
	c.unit = arena_str(&w->round->arena, unit);
	for (struct path_check *other = w->checks; other < w->checks + w->count; other++) {
		if (other->program == c.program &&
		    (c.program->way != PATH_NO_PROBE || strcmp(other->address, c.address) == 0))
			return fault_set(why, FAULT_OPERATOR, "it has %s twice", c.program->name);
	}
	w->checks[w->count++] = c;
	return true;
}

static struct path_check *check_named(struct round_work *w, const char *name)
{
	for (struct path_check *c = w->checks; c < w->checks + w->count; c++) {
		if (strcmp(c->program->name, name) == 0)
			return c;
	}
	return NULL;
}

static bool read_program_list(struct round_work *w, const char *list, struct fault *why)
{
	struct buffer text = { 0 };
	struct stat st;
	bool ok;

	if (stat(list, &st) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "cannot read %s", list);
	w->round->list_changed_us = st.st_mtim.tv_sec * 1000000 + st.st_mtim.tv_nsec / 1000;
	ok = file_read_all(list, PATH_MAX_LIST_SIZE, &text, NULL, why);
	for (struct bytes rest = buffer_bytes(&text); ok && rest.n > 0;)
		ok = read_program_line(w, bytes_trim(bytes_cut(&rest, '\n')), why) || fault_context(why, "%s", list);
	buffer_fini(&text);
	return ok && (check_named(w, "smtp") != NULL || fault_set(why, FAULT_OPERATOR, "%s lacks smtp", list));
}

/* ---- the checks ---- */

static void *run_path_check(void *arg)
{
	struct path_check *c = arg;

	c->program->check(c);
	(void)pthread_mutex_lock(&c->path->lock);
	c->has_ended = true;
	(void)pthread_cond_broadcast(&c->path->changed);
	(void)pthread_mutex_unlock(&c->path->lock);
	return NULL;
}

static void run_path_checks(struct round_work *w)
{
	pthread_t threads[PATH_MAX_PROGRAMS];
	size_t started = 0;

	for (struct path_check *c = w->checks; c < w->checks + w->count; c++) {
		if (c->program->check == NULL)
			continue;
		if (c->program->follows != NULL)
			c->leader = check_named(w, c->program->follows);
		if (thread_start(&threads[started], "mail-check", run_path_check, c, NULL)) {
			started++;
		} else {
			c->leader = NULL; /* that may not have begun */
			(void)run_path_check(c);
		}
	}
	while (started > 0)
		(void)pthread_join(threads[--started], NULL);
}

/* ---- the parts ---- */

static void set_part_state(struct path_part *part, enum path_state state, const char *why)
{
	part->state = state;
	(void)snprintf(part->why, sizeof(part->why), "%s", why);
}

/* An empty FAILURE: it has passed. */
static struct path_part *add_path_part(struct path_round *r, const char *name, const char *title, const char *failure)
{
	struct path_part *part = &r->parts[r->count++];

	*part = (struct path_part){ .name = name, .title = title, .address = "", .unit = "", .server = "" };
	set_part_state(part, failure[0] == '\0' ? PATH_PASSED : PATH_FAILED, failure);
	return part;
}

static bool has_filter_results(const struct round_work *w, const struct path_probe *probe)
{
	const char *public_name = config_string(w->path->fe->config, "public_name");
	struct bytes header = mime_header_of(buffer_bytes(&probe->message)), name, body;

	while (public_name != NULL && mime_next_field(&header, &name, &body)) {
		if (bytes_equal_nocase_str(name, "Authentication-Results") &&
		    bytes_equal_nocase_str(bytes_trim(bytes_sub(body, 0, bytes_find(body, ';'))), public_name))
			return true;
	}
	return false;
}

static void read_filter_report(const struct round_work *w, const struct path_probe *probe, const char *field,
                               struct path_part *part)
{
	if (!probe->has_returned || !has_filter_results(w, probe))
		set_part_state(part, PATH_UNKNOWN, "no probe has passed the filter");
	else if (!bytes_equal_str(bytes_trim(mime_field(mime_header_of(buffer_bytes(&probe->message)), field)), "ok"))
		set_part_state(part, PATH_FAILED, "the filter gets no answer from it");
}

/* NULL: all programs for which P waits have answered. */
static const struct path_check *find_failed_cause(struct round_work *w, const struct path_program *p)
{
	for (size_t i = 0; i < sizeof(p->waits_on) / sizeof(p->waits_on[0]) && p->waits_on[i] != NULL; i++) {
		const struct path_check *cause = check_named(w, p->waits_on[i]);

		if (cause != NULL && cause->why[0] != '\0')
			return cause;
	}
	return NULL;
}

static void add_program_part(struct round_work *w, const struct path_check *c, const struct path_probe *incoming)
{
	struct path_part *part = add_path_part(w->round, c->program->name, c->program->title, c->why);
	const struct path_check *cause = find_failed_cause(w, c->program);

	part->address = c->address;
	part->unit = c->unit;
	part->is_uninstalled = path_unit_is_uninstalled(c->unit);
	if (c->program->field != NULL)
		read_filter_report(w, incoming, c->program->field, part);
	if (part->state == PATH_FAILED && c->is_listening && cause != NULL)
		set_part_state(part, PATH_UNKNOWN,
		               arena_printf(&w->round->arena, "it waits for %s", cause->program->title));
}

static void add_way_part(struct round_work *w, const struct path_check *port, const char *name, const char *title)
{
	struct path_part *part = add_path_part(w->round, name, title, port->probe.why);

	if (port->probe.has_returned)
		return;
	w->round->has_lost_probe |= port->probe.is_accepted;
	for (const struct path_check *c = w->checks; c < w->checks + w->count; c++) {
		if (c->why[0] != '\0' && (c == port || c->program->carries_probes))
			set_part_state(part, PATH_UNKNOWN,
			               arena_printf(&w->round->arena, "it needs %s", c->program->title));
	}
}

static void add_filter_part(struct round_work *w, const struct path_probe *probe)
{
	struct path_part *part = add_path_part(w->round, "filter", "The filter", "");

	if (!probe->has_returned)
		set_part_state(part, PATH_UNKNOWN, "the probe has not come back");
	else if (!has_filter_results(w, probe))
		set_part_state(part, PATH_FAILED, "the probe came back without Authentication-Results for public_name");
}

/* This follows the key and not the list, so that it also fails on a host whose programs were never connected. */
static void add_virus_part(struct round_work *w, const struct path_probe *probe)
{
	struct path_part *part = add_path_part(w->round, "virus-scan", "The virus scan", "");
	const struct bytes result = mime_field(mime_header_of(buffer_bytes(&probe->message)), "X-Roost-Probe-Scan");

	if (!probe->has_returned)
		set_part_state(part, PATH_UNKNOWN, "the probe has not come back");
	else if (!bytes_equal_str(bytes_trim(result), "ok"))
		set_part_state(part, PATH_FAILED, "the probe came back unscanned");
}

static void check_signing(struct registry_txn *t, const char *domain, const struct path_probe *probe,
                          struct path_part *part)
{
	const struct dkim_keys keys = dkim_keys_read(t, bytes_of(domain));
	const struct dkim_key *key = dkim_keys_find(&keys, DKIM_ACTIVE);
	struct fault why;

	if (!registry_is_certain(t, REGISTRY_TO_REFUSE))
		set_part_state(part, PATH_UNKNOWN, "the keys are not known here yet");
	else if (key == NULL)
		set_part_state(part, PATH_FAILED, "the site's domain has no DKIM key");
	else if (!probe->has_returned)
		set_part_state(part, PATH_UNKNOWN, "the probe has not come back");
	else if (!path_signature_check(buffer_bytes(&probe->message), domain, key->selector, key->public_key, &why))
		set_part_state(part, PATH_FAILED, why.what);
}

/* A new site has nothing to sign until its domain is created. */
static bool must_sign(struct registry_txn *t, const struct config *config, struct bytes domain)
{
	if (config_is_set(config, "site_domain"))
		return true;
	return registry_certainty(t, REGISTRY_TO_READ, registry_get(t, DOMAIN_RECORDS, domain) != NULL) != CERTAIN_NO;
}

static void add_signing_part(struct round_work *w, const struct path_probe *probe)
{
	struct registry_txn *t = registry_read();
	const struct config *config = w->path->fe->config;
	struct buffer domain = { 0 };

	if (domain_normalize(bytes_of(site_domain_of(config)), &domain, NULL) &&
	    must_sign(t, config, buffer_bytes(&domain)))
		check_signing(t, arena_str(&w->round->arena, buffer_bytes(&domain)), probe,
		              add_path_part(w->round, "signing", "Signing", ""));
	registry_end(&t);
	buffer_fini(&domain);
}

static void add_delivery_part(struct path_round *r, const struct path_delivery *d)
{
	struct path_part *part = r->parts;

	while (part < r->parts + r->count && strcmp(part->server, d->server) != 0)
		part++;
	if (part == r->parts + r->count) {
		part = add_path_part(r, "delivery", arena_printf(&r->arena, "Delivery to %s", d->server), "");
		part->server = arena_str(&r->arena, bytes_of(d->server));
	}
	if (part->state == PATH_PASSED)
		part->epoch = d->epoch;
	if (d->why[0] != '\0')
		set_part_state(part, PATH_FAILED, d->why);
}

static void add_delivery_parts(struct round_work *w)
{
	const size_t before = w->round->count;

	for (struct path_check *c = w->checks; c < w->checks + w->count; c++) {
		for (size_t i = 0; i < c->probe.delivery_count; i++)
			add_delivery_part(w->round, &c->probe.deliveries[i]);
	}
	if (w->round->count == before)
		set_part_state(add_path_part(w->round, "delivery", "Delivery", ""), PATH_UNKNOWN,
		               "no probe has come back, or no server is known");
}

static void add_round_parts(struct round_work *w)
{
	const struct path_check *in = check_named(w, "smtp"), *out = check_named(w, "site-smtp");
	const bool has_filter = check_named(w, "rspamd") != NULL;
	size_t max = w->count + PATH_MAX_STAGES;

	for (struct path_check *c = w->checks; c < w->checks + w->count; c++) {
		max += c->probe.delivery_count;
	}
	w->round->parts = arena_array(&w->round->arena, max, sizeof(*w->round->parts));
	for (const struct path_check *c = w->checks; c < w->checks + w->count; c++) {
		if (has_filter || c->program->field == NULL)
			add_program_part(w, c, &in->probe);
	}
	add_way_part(w, in, "incoming", "Incoming mail");
	if (has_filter)
		add_filter_part(w, &in->probe);
	if (path_scans_for_viruses(w->path->fe->config))
		add_virus_part(w, &in->probe);
	if (out != NULL)
		add_way_part(w, out, "outgoing", "Outgoing mail");
	if (out != NULL && has_filter)
		add_signing_part(w, &out->probe);
	add_delivery_parts(w);
}

static void check_site_domain(struct round_work *w)
{
	const struct path_check *resolver = check_named(w, "unbound");

	if (resolver != NULL)
		path_check_domain(w->path, resolver, w->round);
}

struct path_round *path_round_run(struct mail_path *p, const char *list)
{
	struct round_work *w = must_calloc(1, sizeof(*w));
	struct path_round *r = must_calloc(1, sizeof(*r));
	struct fault why;

	w->path = p;
	w->round = r;
	r->began_ms = clock_mono_ms();
	if (read_program_list(w, list, &why)) {
		run_path_checks(w);
		add_round_parts(w);
		check_site_domain(w);
	} else {
		r->parts = arena_array(&r->arena, 1, sizeof(*r->parts));
		(void)add_path_part(r, "list", "The list of programs", why.what);
	}
	for (struct path_check *c = w->checks; c < w->checks + w->count; c++) {
		r->mta_size_limit = MAX(r->mta_size_limit, c->size_limit);
		r->signatures_s = MAX(r->signatures_s, c->signatures_s);
		path_probe_fini(&c->probe);
	}
	free(w);
	return r;
}

/* A program that is not listed passes. */
static bool try_program(struct round_work *w, const char *name, struct fault *why)
{
	struct path_check *c = check_named(w, name);

	if (c == NULL)
		return true;
	c->timeout_ms = TRIAL_TIMEOUT_MS;
	c->probe.is_trial = true;
	c->program->check(c);
	path_probe_fini(&c->probe);
	if (c->why[0] != '\0')
		return fault_set(why, FAULT_TRANSIENT, "%s: %s", c->address, c->why);
	if (c->program->way != PATH_NO_PROBE && !c->probe.is_accepted)
		return fault_set(why, FAULT_TRANSIENT, "%s", c->probe.why);
	return true;
}

static bool are_probes_stuck(struct mail_path *p)
{
	bool are_stuck;

	(void)pthread_mutex_lock(&p->lock);
	are_stuck = p->round != NULL && p->round->has_lost_probe;
	(void)pthread_mutex_unlock(&p->lock);
	return are_stuck;
}

/* The order ensures that Postfix sends no mail about these sessions (`follows`). */
static bool try_programs(struct round_work *w, bool greets_ports, struct fault *why)
{
	static const char *const ports[] = { "policy", "submission", "submissions" };

	if (!are_probes_stuck(w->path) && !try_program(w, "site-smtp", why))
		return false;
	for (size_t i = 0; greets_ports && i < sizeof(ports) / sizeof(ports[0]); i++) {
		if (!try_program(w, ports[i], why))
			return false;
	}
	return true;
}

/* The rounds report a list that cannot be read. */
bool path_round_try(struct mail_path *p, const char *list, bool greets_ports, struct fault *why)
{
	struct round_work *w = must_calloc(1, sizeof(*w));
	bool ok;

	w->path = p;
	w->round = must_calloc(1, sizeof(*w->round));
	ok = !read_program_list(w, list, why) || try_programs(w, greets_ports, why);
	path_round_free(&w->round);
	free(w);
	return ok;
}

void path_round_free(struct path_round **r)
{
	if (*r != NULL)
		arena_fini(&(*r)->arena);
	free(*r);
	*r = NULL;
}
