/* lister.c - rows of LIST. Without SUBSCRIBED the mailboxes are walked, with it the subscriptions, which need not be of
 * a mailbox that is there. */
#include "lister.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "imap_writer.h"
#include "list_pattern.h"

enum {
	ROW_NONEXISTENT = 1 << 0,
	ROW_HAS_CHILDREN = 1 << 1,
	ROW_NO_CHILDREN = 1 << 2,
	ROW_USE_BELOW = 1 << 3,
	ROW_MERE_PARENT = 1 << 4, /* it gets no STATUS or the like (RFC 5819 section 3) */
};

/* A user whom PATTERN names completely, as in "user/Fred" followed by nothing or another level, has one name. */
static void spell_owner(const struct names *n, struct buffer *pattern)
{
	struct bytes prefix = bytes_of(names_others_prefix(n)), rest = bytes_from(buffer_bytes(pattern), prefix.n);
	struct buffer spelled = { 0 };

	if (!bytes_starts(buffer_bytes(pattern), prefix) || rest.n < 2 || rest.p[0] != (uint8_t)n->sep)
		return;
	rest = bytes_from(rest, 1);
	rest = bytes_sub(rest, 0, bytes_find(rest, (uint8_t)n->sep));
	if (bytes_find(rest, '*') < rest.n || bytes_find(rest, '%') < rest.n || bytes_find(rest, '&') < rest.n)
		return;
	names_spell_user(n, rest, &spelled);
	if (spelled.n == rest.n && rest.n > 0)
		memcpy(pattern->p + (rest.p - pattern->p), spelled.p, spelled.n);
	buffer_fini(&spelled);
}

/* The reference is matched once for each name, however many patterns there are. */
static void split_patterns(struct lister *l)
{
	l->tails = must_calloc(l->cmd->pattern_count, sizeof(*l->tails));
	for (size_t i = 0; i < l->cmd->pattern_count; i++) {
		const struct bytes pattern = buffer_bytes(&l->patterns[i]);

		if (pattern.n == 0)
			continue;
		if (l->tail_count == 0)
			l->head = pattern;
		while (!bytes_starts(pattern, l->head))
			l->head.n--;
		l->tails[l->tail_count++] = pattern;
	}
	for (size_t i = 0; i < l->tail_count; i++)
		l->tails[i] = bytes_from(l->tails[i], l->head.n);
}

void lister_init(struct lister *l, const struct names *names, const struct imap_command *cmd,
                 const struct list_source *source)
{
	*l = (struct lister){ .names = names, .cmd = cmd, .source = source };
	l->patterns = must_calloc(cmd->pattern_count, sizeof(*l->patterns));
	for (size_t i = 0; i < cmd->pattern_count; i++) {
		if (cmd->patterns[i].n == 0 || cmd->mailbox.n + cmd->patterns[i].n > LIST_PATTERN_MAX)
			continue; /* it matches nothing (RFC 5258 section 3) */
		buffer_add(&l->patterns[i], cmd->mailbox);
		buffer_add(&l->patterns[i], cmd->patterns[i]);
		spell_owner(names, &l->patterns[i]);
		l->has_level_pattern |= bytes_ends(cmd->patterns[i], BYTES_LIT("%"));
	}
	split_patterns(l);
}

void lister_fini(struct lister *l)
{
	for (size_t i = 0; i < l->cmd->pattern_count; i++)
		buffer_fini(&l->patterns[i]);
	free(l->patterns);
	free(l->tails);
	for (size_t i = 0; i < l->subscription_count; i++)
		buffer_fini(&l->subscriptions[i]);
	free(l->subscriptions);
	map_fini(&l->told);
	map_fini(&l->subscribed);
	buffer_fini(&l->held);
	buffer_fini(&l->held_internal);
	buffer_fini(&l->line);
	buffer_fini(&l->scratch);
}

bool lister_wants_subscriptions(const struct lister *l)
{
	return (l->cmd->list_options & (LIST_SELECT_SUBSCRIBED | LIST_RETURN_SUBSCRIBED)) != 0;
}

bool lister_wants_separator(const struct imap_command *cmd)
{
	return (cmd->list_options & LIST_IS_EXTENDED) == 0 && cmd->pattern_count == 1 && cmd->patterns[0].n == 0;
}

const char *lister_response_name(const struct imap_command *cmd)
{
	return (cmd->list_options & LIST_IS_XLIST) != 0 ? "XLIST" : "LIST";
}

bool lister_wants_names(const struct lister *l)
{
	return (l->cmd->list_options & LIST_SELECT_SUBSCRIBED) == 0;
}

struct bytes lister_prefix(const struct lister *l, size_t pattern)
{
	struct bytes p = buffer_bytes(&l->patterns[pattern]);
	size_t wild = 0;

	while (wild < p.n && p.p[wild] != '*' && p.p[wild] != '%')
		wild++;
	return bytes_sub(p, 0, wild);
}

/* Whether EXTERNAL itself matches. */
static bool match_name(const struct lister *l, struct bytes external, struct list_matches *m_r)
{
	list_match_all(l->head, l->tails, l->tail_count, external, l->names->sep, m_r);
	return list_matches_has(m_r, external.n);
}

/* The first subscription that is not before NAME. */
static size_t subscription_at(const struct lister *l, struct bytes name)
{
	size_t low = 0, high = l->subscription_count;

	while (low < high) {
		size_t mid = low + (high - low) / 2;

		if (bytes_compare(buffer_bytes(&l->subscriptions[mid]), name) < 0)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

static bool has_subscription_below(struct lister *l, struct bytes external)
{
	size_t at;

	buffer_clear(&l->scratch);
	buffer_add(&l->scratch, external);
	buffer_add_u8(&l->scratch, (uint8_t)l->names->sep);
	at = subscription_at(l, buffer_bytes(&l->scratch));
	return at < l->subscription_count &&
	       bytes_starts(buffer_bytes(&l->subscriptions[at]), buffer_bytes(&l->scratch));
}

static void add_attribute(struct buffer *line, const char **blank, const char *attribute)
{
	buffer_add_str(line, *blank);
	buffer_add_str(line, attribute);
	*blank = " ";
}

static unsigned use_of(const struct lister *l, struct bytes internal)
{
	return special_use_of(l->source->uses, l->names, internal);
}

static const char *attributes_of_level(const struct lister *l)
{
	if (!l->source->is_like_cyrus)
		return "\\NonExistent \\Noselect"; /* the second for those who do not know the first */
	return (l->cmd->list_options & LIST_IS_EXTENDED) != 0 ? "\\NonExistent" : "\\Noselect";
}

static void write_row(struct lister *l, struct bytes external, struct bytes internal, unsigned kind, unsigned uses)
{
	bool is_recursive = (l->cmd->list_options & LIST_SELECT_RECURSIVE) != 0;
	bool by_subscription = (l->cmd->list_options & LIST_SELECT_SUBSCRIBED) != 0;
	bool has_below = is_recursive && by_subscription && has_subscription_below(l, external);
	const char *blank = "";

	buffer_clear(&l->line);
	buffer_add_str(&l->line, "* ");
	buffer_add_str(&l->line, lister_response_name(l->cmd));
	buffer_add_str(&l->line, " (");
	if ((kind & ROW_NONEXISTENT) != 0)
		add_attribute(&l->line, &blank, attributes_of_level(l));
	else if ((l->cmd->list_options & LIST_RETURN_STATUS) != 0 &&
	         !l->source->is_selectable(l->source->arg, internal))
		add_attribute(&l->line, &blank, "\\Noselect"); /* RFC 5819 section 2: why there is no STATUS */
	if ((kind & ROW_HAS_CHILDREN) != 0)
		add_attribute(&l->line, &blank, "\\HasChildren");
	if ((kind & ROW_NO_CHILDREN) != 0)
		add_attribute(&l->line, &blank, "\\HasNoChildren");
	if (names_has_no_inferiors(l->names, internal))
		add_attribute(&l->line, &blank, "\\Noinferiors");
	if ((l->cmd->list_options & LIST_IS_XLIST) != 0 && bytes_equal_str(external, "INBOX"))
		add_attribute(&l->line, &blank, "\\Inbox");
	if (map_get(&l->subscribed, external) != NULL)
		add_attribute(&l->line, &blank, "\\Subscribed");
	if (uses != 0) {
		add_attribute(&l->line, &blank, "");
		special_use_write(&l->line, uses);
	}
	buffer_addf(&l->line, ") \"%c\" ", l->names->sep);
	imap_write_mailbox(&l->line, external, l->names->is_utf8);
	if (has_below)
		buffer_add_str(&l->line, " (\"CHILDINFO\" (\"SUBSCRIBED\"))");
	else if ((kind & ROW_USE_BELOW) != 0)
		buffer_add_str(&l->line, " (\"CHILDINFO\" (\"SPECIAL-USE\"))");
	buffer_add_str(&l->line, "\r\n");
	l->source->row(l->source->arg, buffer_bytes(&l->line), external,
	               (kind & (ROW_NONEXISTENT | ROW_MERE_PARENT)) != 0 ? BYTES_NONE : internal);
}

/* The level of EXTERNAL that ends at END. If it has an '@', an administrator needs the domain too, or the name would
 * belong to another domain. */
static struct bytes listed_parent(const struct names *n, struct bytes external, size_t end, struct buffer *scratch)
{
	const struct bytes parent = bytes_sub(external, 0, end);

	if (!n->virt || !(n->is_admin || names_use_domain_admin_form(n)) || bytes_find(parent, '@') == end ||
	    bytes_rfind(external, '@') < end)
		return parent;
	buffer_clear(scratch);
	buffer_add(scratch, parent);
	buffer_add(scratch, bytes_from(external, bytes_rfind(external, '@')));
	return buffer_bytes(scratch);
}

/* Levels above EXTERNAL that match: each once. Those that are mailboxes are told only if WITH_MAILBOXES. */
static void tell_parents(struct lister *l, struct bytes external, const struct list_matches *m, bool with_mailboxes,
                         unsigned kind)
{
	struct buffer qualified = { 0 };
	size_t n = 0;

	while (list_matches_parent(m, external, l->names->sep, &n)) {
		struct bytes parent = listed_parent(l->names, external, n, &qualified);
		struct buffer internal = { 0 };
		bool exists;

		if (map_put(&l->told, parent, l) != NULL)
			continue;
		if (!lister_wants_names(l) && map_get(&l->subscribed, parent) != NULL)
			continue; /* has a row of its own */
		exists = names_to_internal(l->names, parent, &internal, NULL) &&
		         l->source->exists(l->source->arg, buffer_bytes(&internal));
		if (!exists)
			write_row(l, parent, BYTES_NONE, kind | ROW_NONEXISTENT | ROW_HAS_CHILDREN, 0);
		else if (with_mailboxes)
			write_row(l, parent, buffer_bytes(&internal), kind | ROW_HAS_CHILDREN | ROW_MERE_PARENT,
			          use_of(l, buffer_bytes(&internal)));
		buffer_fini(&internal);
	}
	buffer_fini(&qualified);
}

/* NEXT is a mailbox that is there, or empty: it may save the question. */
static bool shows_children(struct lister *l, struct bytes internal, struct bytes next)
{
	buffer_clear(&l->scratch);
	names_parent_of_children(l->names, internal, &l->scratch);
	return names_is_below(next, buffer_bytes(&l->scratch)) ||
	       l->source->has_children(l->source->arg, buffer_bytes(&l->scratch));
}

/* Tell the mailbox that is held; NEXT is the one behind it, empty at the end. */
static void flush_held(struct lister *l, struct bytes next)
{
	struct bytes internal = buffer_bytes(&l->held_internal);
	bool has_children;

	if (!l->has_held)
		return;
	l->has_held = false;
	/* What sorts between a name and what is below it begins with the name, too. */
	has_children = bytes_starts(next, internal) && shows_children(l, internal, next);
	write_row(l, buffer_bytes(&l->held), internal, has_children ? ROW_HAS_CHILDREN : ROW_NO_CHILDREN,
	          use_of(l, internal));
}

void lister_name(struct lister *l, struct bytes internal)
{
	bool by_use = (l->cmd->list_options & LIST_SELECT_SPECIAL_USE) != 0;
	unsigned uses = by_use ? use_of(l, internal) : 0;
	struct buffer external = { 0 };
	struct list_matches m;
	bool matches;

	flush_held(l, internal);
	if (by_use && uses == 0)
		return;
	names_to_external(l->names, internal, &external);
	matches = match_name(l, buffer_bytes(&external), &m);
	if (!by_use && (!matches || l->has_level_pattern || !l->source->is_like_cyrus))
		tell_parents(l, buffer_bytes(&external), &m, false, 0);
	else if (by_use && (l->cmd->list_options & LIST_SELECT_RECURSIVE) != 0 && !matches)
		tell_parents(l, buffer_bytes(&external), &m, true, ROW_USE_BELOW);
	if (matches) {
		buffer_clear(&l->held);
		buffer_add(&l->held, buffer_bytes(&external));
		buffer_clear(&l->held_internal);
		buffer_add(&l->held_internal, internal);
		l->has_held = true;
	}
	buffer_fini(&external);
}

void lister_subscription_external(struct lister *l, struct bytes external)
{
	struct buffer *s;

	if (map_get(&l->subscribed, external) != NULL)
		return;
	(void)map_put(&l->subscribed, external, l);
	if ((l->cmd->list_options & LIST_SELECT_SUBSCRIBED) == 0)
		return;
	l->subscriptions = must_grow(l->subscriptions, l->subscription_count, &l->subscription_cap,
	                             sizeof(*l->subscriptions));
	s = &l->subscriptions[l->subscription_count++];
	*s = (struct buffer){ 0 };
	buffer_add(s, external);
}

void lister_subscription(struct lister *l, struct bytes internal)
{
	struct buffer external = { 0 };

	if (!names_is_visible(l->names, internal))
		return;
	names_to_external(l->names, internal, &external);
	lister_subscription_external(l, buffer_bytes(&external));
	buffer_fini(&external);
}

static int by_name(const void *a, const void *b)
{
	return bytes_compare(buffer_bytes(a), buffer_bytes(b));
}

static void tell_subscription(struct lister *l, struct bytes external)
{
	struct buffer internal = { 0 };
	unsigned uses = 0;
	bool exists = names_to_internal(l->names, external, &internal, NULL) &&
	              l->source->exists(l->source->arg, buffer_bytes(&internal));
	unsigned kind = exists ? 0 : ROW_NONEXISTENT;

	if (exists)
		uses = use_of(l, buffer_bytes(&internal));
	if ((l->cmd->list_options & LIST_RETURN_CHILDREN) != 0)
		kind |= shows_children(l, buffer_bytes(&internal), BYTES_NONE) ? ROW_HAS_CHILDREN : ROW_NO_CHILDREN;
	else if (l->source->is_like_cyrus && has_subscription_below(l, external))
		kind |= ROW_HAS_CHILDREN;
	if (uses != 0 || (l->cmd->list_options & LIST_SELECT_SPECIAL_USE) == 0)
		write_row(l, external, buffer_bytes(&internal), kind, uses);
	buffer_fini(&internal);
}

bool lister_finish_step(struct lister *l)
{
	struct list_matches m;
	struct bytes external;

	flush_held(l, BYTES_NONE);
	if (l->subscriptions_done == l->subscription_count)
		return true;
	if (l->subscriptions_done == 0)
		qsort(l->subscriptions, l->subscription_count, sizeof(*l->subscriptions), by_name);
	external = buffer_bytes(&l->subscriptions[l->subscriptions_done++]);
	/* RFC 5258 section 3.5: a parent stands in only for what is not listed itself. */
	if (match_name(l, external, &m))
		tell_subscription(l, external);
	else if ((l->cmd->list_options & LIST_SELECT_RECURSIVE) != 0)
		tell_parents(l, external, &m, true, 0);
	return l->subscriptions_done == l->subscription_count;
}
