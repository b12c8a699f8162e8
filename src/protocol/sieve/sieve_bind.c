/* sieve_bind.c - gives the arguments of a command their places, as its row describes them. */
#include <string.h>

#include "sieve_script_private.h"
#include "words.h"

static const struct {
	const char *name;
	char type; /* of its value; 0: it has none */
	sieve_extensions_t needs;
} tag_rows[] = {
	[TAG_IS] = { "is", 0, 0 },
	[TAG_CONTAINS] = { "contains", 0, 0 },
	[TAG_MATCHES] = { "matches", 0, 0 },
	[TAG_REGEX] = { "regex", 0, EXT(REGEX) },
	[TAG_VALUE] = { "value", 'c', EXT(RELATIONAL) },
	[TAG_COUNT] = { "count", 'c', EXT(RELATIONAL) },
	[TAG_LIST] = { "list", 0, EXT(EXTLISTS) },
	[TAG_COMPARATOR] = { "comparator", 'c', 0 },
	[TAG_ALL] = { "all", 0, 0 },
	[TAG_LOCALPART] = { "localpart", 0, 0 },
	[TAG_DOMAIN] = { "domain", 0, 0 },
	[TAG_USER] = { "user", 0, EXT(SUBADDRESS) },
	[TAG_DETAIL] = { "detail", 0, EXT(SUBADDRESS) },
	[TAG_OVER] = { "over", 0, 0 },
	[TAG_UNDER] = { "under", 0, 0 },
	[TAG_COPY] = { "copy", 0, EXT(COPY) },
	[TAG_FLAGS] = { "flags", 'S', EXT(FLAGS) },
	[TAG_CREATE] = { "create", 0, EXT(MAILBOX) },
	[TAG_SPECIALUSE] = { "specialuse", 'u', EXT(SPECIAL_USE) },
	[TAG_MAILBOXID] = { "mailboxid", 's', EXT(MAILBOXID) },
	[TAG_FCC] = { "fcc", 's', EXT(FCC) },
	[TAG_RAW] = { "raw", 0, 0 },
	[TAG_CONTENT] = { "content", 'S', 0 },
	[TAG_TEXT] = { "text", 0, 0 },
	[TAG_LOWER] = { "lower", 0, 0 },
	[TAG_UPPER] = { "upper", 0, 0 },
	[TAG_LOWERFIRST] = { "lowerfirst", 0, 0 },
	[TAG_UPPERFIRST] = { "upperfirst", 0, 0 },
	[TAG_QUOTEWILDCARD] = { "quotewildcard", 0, 0 },
	[TAG_QUOTEREGEX] = { "quoteregex", 0, EXT(REGEX) },
	[TAG_ENCODEURL] = { "encodeurl", 0, EXT(ENOTIFY) },
	[TAG_LENGTH] = { "length", 0, 0 },
	[TAG_DAYS] = { "days", 'n', 0 },
	[TAG_SECONDS] = { "seconds", 'n', EXT(SECONDS) },
	[TAG_SUBJECT] = { "subject", 's', 0 },
	[TAG_FROM] = { "from", 'f', 0 },
	[TAG_ADDRESSES] = { "addresses", 'S', 0 },
	[TAG_MIME] = { "mime", 0, EXT(MIME) },
	[TAG_HANDLE] = { "handle", 's', 0 },
	[TAG_PERCENT] = { "percent", 0, EXT(SPAMPLUS) },
	[TAG_ZONE] = { "zone", 'z', 0 },
	[TAG_ORIGINALZONE] = { "originalzone", 0, 0 },
	[TAG_INDEX] = { "index", 'n', EXT(INDEX) },
	[TAG_LAST] = { "last", 0, EXT(INDEX) },
	[TAG_IMPORTANCE] = { "importance", 'i', 0 },
	[TAG_OPTIONS] = { "options", 'S', 0 },
	[TAG_MESSAGE] = { "message", 's', 0 },
	[TAG_PERSONAL] = { "personal", 0, 0 },
	[TAG_GLOBAL] = { "global", 0, 0 },
	[TAG_ONCE] = { "once", 0, 0 },
	[TAG_OPTIONAL] = { "optional", 0, 0 },
	[TAG_NAME] = { "name", 'c', 0 },
	[TAG_ANYCHILD] = { "anychild", 0, 0 },
	[TAG_TYPE] = { "type", 0, 0 },
	[TAG_SUBTYPE] = { "subtype", 0, 0 },
	[TAG_CONTENTTYPE] = { "contenttype", 0, 0 },
	[TAG_PARAM] = { "param", 'S', 0 },
	[TAG_FIRST] = { "first", 'n', 0 },
	[TAG_HEADER] = { "header", 's', 0 },
	[TAG_UNIQUEID] = { "uniqueid", 's', 0 },
	[TAG_METHOD] = { "method", 's', 0 },
	[TAG_ID] = { "id", 's', 0 },
	[TAG_PRIORITY] = { "normal", 0, 0 },
};

/* A command has at most one tag of each. */
static const uint64_t tag_choices[] = {
	TAGS_MATCH_TYPE,
	TAGS_ADDRESS_PART,
	TAGS_TRANSFORM,
	TAGS_MIME_OPTION,
	TAG(OVER) | TAG(UNDER),
	TAG(LOWER) | TAG(UPPER),
	TAG(LOWERFIRST) | TAG(UPPERFIRST),
	TAG(QUOTEWILDCARD) | TAG(QUOTEREGEX),
	TAG(DAYS) | TAG(SECONDS),
	TAG(ZONE) | TAG(ORIGINALZONE),
	TAG(PERSONAL) | TAG(GLOBAL),
	TAG(HEADER) | TAG(UNIQUEID),
	TAG(LIST) | TAG(COMPARATOR),
	TAG(SPECIALUSE) | TAG(MAILBOXID),
};

static const struct sieve_row *find_row(struct bytes name, bool is_test)
{
	static const struct sieve_row *const tables[] = {
		sieve_control_rows,  sieve_action_rows, sieve_field_rows, sieve_variable_rows, sieve_flag_rows,
		sieve_part_rows,     sieve_date_rows,   sieve_host_rows,  sieve_edit_rows,     sieve_redirect_rows,
		sieve_vacation_rows, sieve_notify_rows, sieve_score_rows,
	};

	for (size_t i = 0; i < SIEVE_COUNT(tables); i++) {
		for (const struct sieve_row *row = tables[i]; row->name != NULL; row++) {
			if ((row->shape >= SHAPE_TEST) == is_test && bytes_equal_nocase_str(name, row->name))
				return row;
		}
	}
	return NULL;
}

/* The only namespace is that of RFC 6609. */
static bool bind_namespace(struct sieve_parser *p, struct bytes name)
{
	size_t dot = bytes_find(name, '.');

	if (dot == name.n ||
	    ((p->script->required & EXT(INCLUDE)) != 0 && bytes_starts_nocase(name, BYTES_LIT("global.")) &&
	     sieve_is_identifier(bytes_from(name, dot + 1))))
		return true;
	return SIEVE_REFUSE(p, "the variable \"%.*s\" is in an unknown namespace", SIEVE_SHOWN(name));
}

static bool bind_string(struct sieve_parser *p, struct sieve_argument *a, struct bytes text)
{
	struct bytes rest = text, before, name;
	bool expands = (p->script->required & EXT(VARIABLES)) != 0 && a->type != 'v';
	uint64_t number;

	while (expands && sieve_next_reference(&rest, &before, &name)) {
		if (a->type == 'c' || a->type == 'p')
			return SIEVE_REFUSE(p, "\"%.*s\" may not have variables here", SIEVE_SHOWN(text));
		if (ascii_is_digit(name.p[0]) && !bytes_to_u64(name, 9, &number))
			return SIEVE_REFUSE(p, "the last match variable is ${9}");
		if (!bind_namespace(p, name))
			return false;
		a->has_variables = true;
	}
	if (a->type == 'v' && !bind_namespace(p, text))
		return false;
	return rest.n < text.n || sieve_value_check(a->type, text, p->why);
}

static bool bind_value(struct sieve_parser *p, const char *owner, struct sieve_argument *a, char type)
{
	bool takes_list = type >= 'A' && type <= 'Z';

	if (a == NULL || a->kind == ARGUMENT_TAG || (a->kind == ARGUMENT_NUMBER) != (type == 'n') ||
	    (a->kind == ARGUMENT_LIST && !takes_list))
		return SIEVE_REFUSE(p, "%s expects a %s", owner,
		                    type == 'n'  ? "number"
		                    : takes_list ? "string or a list"
		                                 : "string");
	a->type = (char)ascii_lower((uint8_t)type);
	for (size_t i = 0; i < a->strings.count; i++) {
		if (!bind_string(p, a, a->strings.at[i]))
			return false;
	}
	return true;
}

static bool add_tag(struct sieve_parser *p, struct sieve_node *n, enum sieve_tag tag)
{
	uint64_t bit = UINT64_C(1) << tag;

	if ((n->tags & bit) != 0)
		return SIEVE_REFUSE(p, ":%s is given twice", tag_rows[tag].name);
	for (size_t i = 0; i < SIEVE_COUNT(tag_choices); i++) {
		uint64_t others = n->tags & tag_choices[i];

		if ((bit & tag_choices[i]) != 0 && others != 0)
			return SIEVE_REFUSE(p, ":%s does not go with :%s", tag_rows[tag].name,
			                    tag_rows[__builtin_ctzll(others)].name);
	}
	n->tags |= bit;
	if ((n->row->own_tags & bit) == 0)
		n->needs |= tag_rows[tag].needs;
	return true;
}

/* Take a tag and its value off *REST. */
static bool bind_tag(struct sieve_parser *p, struct sieve_node *n, struct sieve_argument **rest)
{
	struct bytes name = (*rest)->strings.at[0];
	struct sieve_argument *value = *rest = (*rest)->next;
	const struct sieve_row *row = n->row;
	enum sieve_tag tag = 0;
	char type;

	while (tag < SIEVE_COUNT(tag_rows) && !bytes_equal_nocase_str(name, tag_rows[tag].name))
		tag++;
	if (words_have(BYTES_LIT("low high"), name))
		tag = TAG_PRIORITY;
	if (tag == SIEVE_COUNT(tag_rows) || ((row->tags | row->own_tags) >> tag & 1) == 0) {
		if (row->shape == SHAPE_COMMAND || row->shape == SHAPE_TEST)
			n->row = NULL;
		return SIEVE_REFUSE(p, "%s has no tag :%.*s", row->name, SIEVE_SHOWN(name));
	}
	if (!add_tag(p, n, tag))
		return false;
	if (tag == TAG_PRIORITY)
		n->priority = ascii_lower(name.p[0]);
	type = tag_rows[tag].type;
	if (type == 0)
		return true;
	if (!bind_value(p, tag_rows[tag].name, value, type))
		return false;
	*rest = value->next;
	value->tag = tag;
	value->next = n->tagged;
	n->tagged = value;
	return true;
}

static bool bind_positional(struct sieve_parser *p, struct sieve_node *n, struct sieve_argument *a)
{
	const char *type = n->row->types;
	size_t given = 0, most = strlen(type) - (strchr(type, '?') != NULL);

	for (const struct sieve_argument *each = a; each != NULL; each = each->next, given++) {
		if (each->kind == ARGUMENT_TAG)
			return SIEVE_REFUSE(p, "the tags of %s have to stand first", n->row->name);
	}
	if (given > most)
		return SIEVE_REFUSE(p, "%s has too many arguments", n->row->name);
	for (size_t i = 0; i < most; i++, type++) {
		bool is_optional = *type == '?';

		type += is_optional;
		if (is_optional && given < most)
			continue;
		/* With :list the name of a list stands for the address. */
		if (!bind_value(p, n->row->name, a, *type == 'a' && HAS_TAG(n, LIST) ? 's' : *type))
			return false;
		if (a->type == 'k')
			n->keys = a;
		if (a->type == 'v')
			n->needs |= EXT(VARIABLES);
		n->at[i] = a;
		a = a->next;
	}
	return true;
}

/* Two extensions have a command "notify". Only that of enotify ends with a string that belongs to no tag. */
static bool is_old_notify(const struct sieve_parser *p, struct bytes name, const struct sieve_argument *a)
{
	bool is_value = false;

	if ((p->script->required & EXT(OLD_NOTIFY)) == 0 || !bytes_equal_nocase_str(name, "notify"))
		return false;
	for (; a != NULL && (is_value || a->kind == ARGUMENT_TAG); a = a->next)
		is_value = a->kind == ARGUMENT_TAG && !bytes_equal_nocase_str(a->strings.at[0], "create");
	return a == NULL;
}

/* The priority of denotify may follow its key. */
static struct sieve_argument *with_last_tag_first(struct sieve_argument *first)
{
	struct sieve_argument **link = &first, *last;

	while (*link != NULL && (*link)->next != NULL)
		link = &(*link)->next;
	last = *link;
	if (last == first || last->kind != ARGUMENT_TAG)
		return first;
	*link = NULL;
	last->next = first;
	return last;
}

bool sieve_bind(struct sieve_parser *p, struct sieve_node *n, struct bytes name, bool is_test,
                struct sieve_argument *arguments)
{
	n->row = !is_test && is_old_notify(p, name, arguments) ? &sieve_old_notify_row : find_row(name, is_test);
	if (n->row == NULL)
		return SIEVE_REFUSE(p, "unknown %s \"%.*s\"", is_test ? "test" : "command", SIEVE_SHOWN(name));
	n->needs = n->row->needs;
	if (bytes_equal_nocase_str(name, "denotify"))
		arguments = with_last_tag_first(arguments);
	while (arguments != NULL && arguments->kind == ARGUMENT_TAG) {
		if (!bind_tag(p, n, &arguments))
			return false;
	}
	return bind_positional(p, n, arguments);
}

const struct sieve_argument *sieve_tagged(const struct sieve_node *n, enum sieve_tag tag)
{
	const struct sieve_argument *a = n->tagged;

	while (a != NULL && a->tag != tag)
		a = a->next;
	return a;
}
