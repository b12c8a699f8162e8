/* sieve_forecast.c - walks the reachable parts of a script, and asks the host about each constant argument. */
#include "sieve_forecast.h"

#include <inttypes.h>
#include <string.h>

#include "arena_grow.h"
#include "map.h"
#include "sieve_check.h"
#include "sieve_script_private.h"
#include "words.h"

#define EXISTENCE_TESTS \
	"mailboxexists mailboxidexists specialuse_exists valid_ext_list metadataexists servermetadataexists"

enum forecast_truth { TRUTH_NEVER, TRUTH_SOMETIMES, TRUTH_ALWAYS };

struct counted_action {
	enum sieve_action_kind kind;
	struct bytes target;
};

struct forecast_walk {
	const struct sieve_forecast *forecast;
	const struct sieve_input *in;
	struct arena arena;
	const struct sieve_script *script;
	const char *label; /* of SCRIPT */
	unsigned depth;
	struct map visited;  /* the labels of scripts */
	struct map tested;   /* names whose existence the script has tested, so that it may do without them */
	struct map reported; /* findings without their place */
	struct counted_action *actions; /* those that every run has taken when it reaches the current command */
	size_t count, cap;
};

static bool forecast_block(struct forecast_walk *w, const struct sieve_node *first);

__attribute__((format(printf, 3, 4))) static void report_finding(struct forecast_walk *w, const struct sieve_node *n,
                                                                 const char *format, ...)
{
	struct buffer text = { 0 };
	va_list args;

	va_start(args, format);
	buffer_vaddf(&text, format, args);
	va_end(args);
	if (map_put(&w->reported, buffer_bytes(&text), w) == NULL)
		w->forecast->found(w->forecast->found_arg, arena_printf(&w->arena, "%s: line %u: %.*s", w->label,
		                                                        n->line, BYTES_FMT(buffer_bytes(&text))));
	buffer_fini(&text);
}

static bool is_node(const struct sieve_node *n, const char *name)
{
	return strcmp(n->row->name, name) == 0;
}

/* Empty if A is NULL, or depends on the message. */
static struct bytes constant_of(const struct sieve_argument *a)
{
	return a != NULL && !a->has_variables ? a->strings.at[0] : BYTES_NONE;
}

static bool was_tested(const struct forecast_walk *w, struct bytes name)
{
	return name.n > 0 && map_get(&w->tested, name) != NULL;
}

/* ---- tests ---- */

static void note_tested_names(struct forecast_walk *w, const struct sieve_node *n)
{
	for (size_t i = 0; i < SIEVE_COUNT(n->at); i++) {
		for (size_t k = 0; n->at[i] != NULL && k < n->at[i]->strings.count; k++)
			(void)map_put(&w->tested, n->at[i]->strings.at[k], w);
	}
}

static void forecast_lists(struct forecast_walk *w, const struct sieve_node *n, const struct sieve_argument *names)
{
	for (size_t i = 0; names != NULL && !names->has_variables && i < names->strings.count; i++) {
		const struct bytes name = names->strings.at[i];
		struct sieve_members members = { 0 };
		struct fault why = { 0 };

		if (was_tested(w, name))
			continue;
		(void)map_put(&w->tested, name, w);
		if (!w->in->host->list(w->in->arg, name, &members, &why) && why.kind == FAULT_NONE)
			report_finding(w, n,
			               "fails, because the list \"%.*s\" does not exist: define it with sieve_list-",
			               SIEVE_SHOWN(name));
	}
}

static void forecast_metadata(struct forecast_walk *w, const struct sieve_node *n)
{
	const bool is_of_mailbox = n->row->needs == EXT(MBOXMETADATA);
	const struct bytes mailbox = is_of_mailbox ? constant_of(n->at[0]) : BYTES_NONE;
	const struct bytes name = constant_of(n->at[is_of_mailbox]);
	struct bytes value;

	if (name.n == 0 || (is_of_mailbox && mailbox.n == 0))
		return;
	if (!w->in->host->metadata(w->in->arg, mailbox, name, &value))
		report_finding(w, n, "is never true, because the metadata entry \"%.*s\" is not set",
		               SIEVE_SHOWN(name));
}

static enum forecast_truth forecast_ihave(struct forecast_walk *w, const struct sieve_node *n)
{
	for (size_t i = 0; i < n->at[0]->strings.count; i++) {
		const struct bytes name = n->at[0]->strings.at[i];

		if (sieve_extension_find(name, w->script->allowed) != 0)
			continue;
		report_finding(w, n, "is never true, because the extension \"%.*s\" is not available",
		               SIEVE_SHOWN(name));
		return TRUTH_NEVER;
	}
	return TRUTH_ALWAYS;
}

static void forecast_question(struct forecast_walk *w, const struct sieve_node *n)
{
	const struct sieve_options *o = w->in->options;

	if (words_have(BYTES_LIT(EXISTENCE_TESTS), bytes_of(n->row->name)))
		note_tested_names(w, n);
	if (n->row->needs == EXT(MBOXMETADATA) || n->row->needs == EXT(SERVERMETADATA))
		forecast_metadata(w, n);
	if (HAS_TAG(n, LIST))
		forecast_lists(w, n, n->keys);
	if (is_node(n, "spamtest") && o->spam_field.n == 0)
		report_finding(w, n, "spamtest always gives 0: set sieve_spam_header");
	if (is_node(n, "virustest") && o->virus_field.n == 0)
		report_finding(w, n, "virustest always gives 0: set sieve_virus_header");
}

static enum forecast_truth forecast_test(struct forecast_walk *w, const struct sieve_node *n);

/* The first test with the value DECISIVE ends the list. */
static enum forecast_truth forecast_tests(struct forecast_walk *w, const struct sieve_node *first,
                                          enum forecast_truth decisive)
{
	enum forecast_truth result = decisive == TRUTH_NEVER ? TRUTH_ALWAYS : TRUTH_NEVER;

	for (const struct sieve_node *test = first; test != NULL; test = test->next) {
		const enum forecast_truth truth = forecast_test(w, test);

		if (truth == decisive)
			return decisive;
		if (truth == TRUTH_SOMETIMES)
			result = TRUTH_SOMETIMES;
	}
	return result;
}

static enum forecast_truth forecast_test(struct forecast_walk *w, const struct sieve_node *n)
{
	if (n->row == NULL) {
		report_finding(w, n, "fails: %s", n->error);
		return TRUTH_NEVER;
	}
	if (is_node(n, "true"))
		return TRUTH_ALWAYS;
	if (is_node(n, "false"))
		return TRUTH_NEVER;
	if (is_node(n, "not"))
		return (enum forecast_truth)(TRUTH_ALWAYS - forecast_test(w, n->tests));
	if (is_node(n, "allof"))
		return forecast_tests(w, n->tests, TRUTH_NEVER);
	if (is_node(n, "anyof"))
		return forecast_tests(w, n->tests, TRUTH_ALWAYS);
	if (is_node(n, "ihave"))
		return forecast_ihave(w, n);
	forecast_question(w, n);
	return TRUTH_SOMETIMES;
}

/* ---- actions ---- */

static void count_action(struct forecast_walk *w, const struct sieve_node *n, enum sieve_action_kind kind,
                         struct bytes target)
{
	const struct sieve_options *o = w->in->options;
	size_t of_kind = 1;

	if (w->count > o->max_actions)
		return;
	for (const struct counted_action *a = w->actions; a < w->actions + w->count; a++) {
		if (a->kind == kind && bytes_equal_nocase(a->target, target))
			return;
		of_kind += a->kind == kind;
	}
	w->actions = arena_grow(&w->arena, w->actions, w->count, &w->cap, sizeof(*w->actions));
	w->actions[w->count++] = (struct counted_action){ kind, target };
	if (kind == SIEVE_REDIRECT && o->max_redirects == 0)
		report_finding(w, n, "fails, because this site forbids redirects: raise sieve_max_redirects");
	else if (kind == SIEVE_REDIRECT && of_kind > o->max_redirects)
		report_finding(w, n, "fails with more than %zu redirects: raise sieve_max_redirects", o->max_redirects);
	else if (kind == SIEVE_NOTIFY && of_kind > o->max_notifications)
		report_finding(w, n, "fails with more than %zu notifications: raise sieve_max_notifications",
		               o->max_notifications);
	else if (w->count > o->max_actions)
		report_finding(w, n, "fails with more than %zu actions: raise sieve_max_actions", o->max_actions);
}

static void forecast_filing(struct forecast_walk *w, const struct sieve_node *n, const struct sieve_argument *folder)
{
	const struct bytes name = folder->strings.at[0];
	const struct sieve_action action = { .kind = SIEVE_FILE,
		                             .mailbox = { .name = name,
		                                          .special_use = constant_of(sieve_tagged(n, TAG_SPECIALUSE)),
		                                          .id = constant_of(sieve_tagged(n, TAG_MAILBOXID)) },
		                             .creates = HAS_TAG(n, CREATE) };
	enum sieve_filing filing;

	count_action(w, n, SIEVE_FILE, name);
	if (was_tested(w, name) || was_tested(w, action.mailbox.special_use) || was_tested(w, action.mailbox.id))
		return;
	if (folder->has_variables) {
		if (!action.creates && !w->forecast->creates_mailboxes)
			report_finding(w, n,
			               "fails whenever the folder \"%.*s\" is missing: set anysievefolder to create it",
			               SIEVE_SHOWN(name));
		return;
	}
	filing = w->forecast->try_filing(w->in->arg, &action);
	if (filing == SIEVE_FILING_NO_RIGHT)
		report_finding(w, n, "fails, because the user may not post to \"%.*s\": grant the right p",
		               SIEVE_SHOWN(name));
	else if (filing == SIEVE_FILING_NO_MAILBOX && (action.creates || w->forecast->creates_mailboxes))
		report_finding(w, n, "fails, because the folder \"%.*s\" is missing, and the user cannot create it",
		               SIEVE_SHOWN(name));
	else if (filing == SIEVE_FILING_NO_MAILBOX)
		report_finding(w, n, "fails, because the folder \"%.*s\" is missing: create it, or set anysievefolder",
		               SIEVE_SHOWN(name));
}

static void forecast_sending(struct forecast_walk *w, const struct sieve_node *n)
{
	if (!w->forecast->has_mta)
		report_finding(w, n, "%s sends nothing, because the server's sendmail program is missing",
		               n->row->name);
}

static void forecast_redirect(struct forecast_walk *w, const struct sieve_node *n)
{
	const struct bytes address = sieve_address_read(n->at[0]->strings.at[0], &w->arena).address;

	if (bytes_equal_nocase(address, w->in->address))
		return;
	if (HAS_TAG(n, LIST))
		forecast_lists(w, n, n->at[0]);
	count_action(w, n, SIEVE_REDIRECT, address);
	if (w->in->options->max_redirects == 0)
		return;
	forecast_sending(w, n);
	if (!w->forecast->allows_forwarding)
		report_finding(w, n,
		               "redirects mail despite user_forwarding: set sieve_max_redirects to 0 to forbid that");
}

/* The address in TEXT if the user may not send from it; otherwise it is empty. */
static struct bytes forbidden_sender(struct forecast_walk *w, struct bytes text)
{
	const struct bytes address = text.n > 0 ? sieve_address_read(text, &w->arena).address : BYTES_NONE;

	if (address.n == 0 || !sieve_is_address(address) || !w->in->host->forbids_sender(w->in->arg, address))
		return BYTES_NONE;
	return address;
}

static void forecast_reply_period(struct forecast_walk *w, const struct sieve_node *n)
{
	const uint64_t min_s = w->in->options->vacation_min_s;
	const struct sieve_argument *days = sieve_tagged(n, TAG_DAYS), *seconds = sieve_tagged(n, TAG_SECONDS);
	uint64_t wanted_s = min_s;

	if (seconds != NULL)
		wanted_s = seconds->number;
	else if (days != NULL && days->number < UINT32_MAX)
		wanted_s = (days->number > 0 ? days->number : 1) * 86400;
	if (wanted_s < min_s)
		report_finding(w, n, "replies to a sender only every %" PRIu64 " s: lower sieve_vacation_min_response",
		               min_s);
}

/* vacation and notify */
static void forecast_reply(struct forecast_walk *w, const struct sieve_node *n)
{
	const struct bytes sender = forbidden_sender(w, constant_of(sieve_tagged(n, TAG_FROM)));

	forecast_sending(w, n);
	if (sender.n > 0)
		report_finding(w, n, "sends from the user's own address, because sieve_senders forbids %.*s",
		               SIEVE_SHOWN(sender));
	if (is_node(n, "vacation"))
		forecast_reply_period(w, n);
	else if (n->at[0] != NULL)
		count_action(w, n, SIEVE_NOTIFY, n->at[0]->strings.at[0]);
	if (HAS_TAG(n, FCC))
		forecast_filing(w, n, sieve_tagged(n, TAG_FCC));
}

static void forecast_added_field(struct forecast_walk *w, const struct sieve_node *n)
{
	struct bytes sender;

	if (!words_have(BYTES_LIT(SIEVE_SENDER_FIELDS), n->at[0]->strings.at[0]))
		return;
	sender = forbidden_sender(w, constant_of(n->at[1]));
	if (sender.n > 0)
		report_finding(w, n, "makes a later redirect fail, because sieve_senders forbids %.*s",
		               SIEVE_SHOWN(sender));
}

/* ---- the flow ---- */

static void forecast_script(struct forecast_walk *w, struct bytes name, bool is_global)
{
	const char *label = arena_printf(&w->arena, "%.*s%s", BYTES_FMT(name), is_global ? " (global)" : "");
	const char *outer_label = w->label;
	const struct sieve_script *outer = w->script;
	struct fault ignored = { 0 };

	if (w->depth > SIEVE_INCLUDE_DEPTH_MAX || w->visited.n > SIEVE_INCLUDED_MAX)
		return;
	if (map_put(&w->visited, bytes_of(label), w) != NULL)
		return;
	w->script = w->in->host->script(w->in->arg, name, is_global, &ignored);
	w->label = label;
	w->depth++;
	if (w->script != NULL)
		(void)forecast_block(w, w->script->commands);
	w->depth--;
	w->label = outer_label;
	w->script = outer;
}

/* False: the commands after N are not reached. */
static bool forecast_command(struct forecast_walk *w, const struct sieve_node *n)
{
	if (is_node(n, "fileinto"))
		forecast_filing(w, n, n->at[0]);
	else if (is_node(n, "redirect"))
		forecast_redirect(w, n);
	else if (is_node(n, "vacation") || is_node(n, "notify"))
		forecast_reply(w, n);
	else if (is_node(n, "addheader"))
		forecast_added_field(w, n);
	else if (is_node(n, "include") && !n->at[0]->has_variables)
		forecast_script(w, n->at[0]->strings.at[0], HAS_TAG(n, GLOBAL));
	return !words_have(BYTES_LIT("stop return break error"), bytes_of(n->row->name));
}

/* A block that a run may skip. */
static void forecast_optional_block(struct forecast_walk *w, const struct sieve_node *first)
{
	const size_t count = w->count;

	(void)forecast_block(w, first);
	w->count = count;
}

/* N is an if, an elsif or an else. *TAKEN is whether an earlier branch of its chain runs. */
static bool forecast_branch(struct forecast_walk *w, const struct sieve_node *n, enum forecast_truth *taken)
{
	const enum forecast_truth earlier = n->row->shape == SHAPE_IF ? TRUTH_NEVER : *taken;
	enum forecast_truth truth = TRUTH_ALWAYS;

	if (earlier == TRUTH_ALWAYS)
		return true;
	if (n->tests != NULL)
		truth = forecast_test(w, n->tests);
	*taken = truth > earlier ? truth : earlier;
	if (truth == TRUTH_ALWAYS && earlier == TRUTH_NEVER)
		return forecast_block(w, n->block);
	if (truth != TRUTH_NEVER)
		forecast_optional_block(w, n->block);
	return true;
}

/* False: no run reaches the end of the block. */
static bool forecast_block(struct forecast_walk *w, const struct sieve_node *first)
{
	enum forecast_truth taken = TRUTH_NEVER;

	for (const struct sieve_node *n = first; n != NULL; n = n->next) {
		bool continues = true;

		if (n->row == NULL) {
			report_finding(w, n, "fails: %s", n->error);
			return false;
		}
		if (n->row->shape == SHAPE_COMMAND)
			continues = forecast_command(w, n);
		else if (n->row->shape == SHAPE_LOOP)
			forecast_optional_block(w, n->block);
		else
			continues = forecast_branch(w, n, &taken);
		if (!continues)
			return false;
	}
	return true;
}

void sieve_forecast(const struct sieve_forecast *f, struct bytes name)
{
	struct forecast_walk w = { .forecast = f, .in = f->input, .cap = 1 };

	w.actions = arena_array(&w.arena, w.cap, sizeof(*w.actions));
	forecast_script(&w, name, false);
	map_fini(&w.visited);
	map_fini(&w.tested);
	map_fini(&w.reported);
	arena_fini(&w.arena);
}
