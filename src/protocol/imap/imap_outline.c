/* imap_outline.c - works on tokens, because the most interesting commands are those that the parser rejects.
 *
 * Literals are never shown. A command whose arguments can contain private text shows only words of the grammar, and
 * ends at the first token that could be anything else. A command that is not listed here shows no arguments. */
#include "imap_outline.h"

#include "imap_date.h"
#include "imap_framer.h"
#include "imap_parse_private.h"
#include "utf8.h"
#include "words.h"

/* Their arguments are mailboxes, sets of messages, flags, identifiers, and the names of items. */
#define COMMANDS_WITHOUT_TEXT \
	"CANCELUPDATE CAPABILITY CHECK CLOSE COMPRESS COPY CREATE DELETE DELETEACL ENABLE EXAMINE EXPUNGE FETCH GETACL " \
	"GETANNOTATION GETMETADATA GETQUOTA GETQUOTAROOT IDLE LIST LISTRIGHTS LOGOUT LSUB MOVE MYRIGHTS NAMESPACE NOOP " \
	"NOTIFY RENAME SELECT SETACL SETQUOTA STATUS SUBSCRIBE UNSELECT UNSUBSCRIBE"
/* Other servers have these. Any other unknown word could be a password. */
#define FOREIGN_COMMANDS "CLIENTID COMPARATOR CONVERT LANGUAGE RLIST RLSUB SCAN UIDBATCHES XAPPLEPUSHSERVICE XMOVE"
#define SORT_WORDS "ARRIVAL CC DATE DISPLAYFROM DISPLAYTO FROM RELEVANCY REVERSE SIZE SUBJECT TO"
#define GRAMMAR_WORDS \
	"CATENATE CHARSET CONTEXT COUNT IN INBOXES ISO-8859-1 MAILBOXES MAX MIN NIL ORDEREDSUBJECT PARTIAL PERSONAL " \
	"REFERENCES REFS RELEVANCY RETURN SAVE SELECTED SUBSCRIBED SUBTREE UNCHANGEDSINCE UPDATE URL US-ASCII UTF-8 " \
	"UTF8 \\Answered \\Deleted \\Draft \\Flagged \\Recent \\Seen " \
	"$Forwarded $Junk $MDNSent $NotJunk Junk NonJunk NotJunk"

struct outline_token {
	enum { OUTLINE_END, OUTLINE_MARK, OUTLINE_WORD, OUTLINE_STRING, OUTLINE_LITERAL, OUTLINE_BROKEN } kind;
	struct bytes text; /* of a literal, only its announcement */
};

struct outline_head {
	struct bytes tag, verb;
	struct bytes name;          /* VERB, with UID before it */
	struct bytes arguments;     /* with the space before them */
	const struct imap_row *row; /* NULL: it is unknown */
};

struct outliner {
	struct bytes rest;
	struct buffer *to;
	bool has_hidden; /* something of the command is left out */
};

/* ---- text ---- */

static bool is_harmless_character(uint32_t c)
{
	static const uint32_t controls[][2] = { { 0, 0x1f },        { 0x7f, 0x9f },     { 0x61c, 0x61c },
		                                { 0x200e, 0x200f }, { 0x2028, 0x202e }, { 0x2066, 0x2069 } };

	for (size_t i = 0; i < sizeof(controls) / sizeof(controls[0]); i++) {
		if (c >= controls[i][0] && c <= controls[i][1])
			return false;
	}
	return true;
}

bool imap_outline_add_text(struct buffer *to, struct bytes text, size_t max)
{
	while (text.n > 0) {
		const size_t valid = utf8_valid(text), length = valid > 0 ? valid : 1;

		if (length > max)
			return false;
		if (valid > 0 && is_harmless_character(utf8_value(text, valid)))
			buffer_add(to, bytes_sub(text, 0, length));
		else
			buffer_add_u8(to, '?');
		text = bytes_from(text, length);
		max -= length;
	}
	return true;
}

/* ---- tokens ---- */

static bool is_byte_among(uint8_t c, const char *set)
{
	const struct bytes all = bytes_of(set);

	return bytes_find(all, c) < all.n;
}

static struct outline_token cut_token(struct bytes *rest, struct outline_token token, size_t length)
{
	token.text = bytes_sub(*rest, 0, length);
	*rest = bytes_from(*rest, length);
	return token;
}

/* After a quote that does not end an argument, it is unknown what is inside the string. */
static struct outline_token cut_string_token(struct bytes *rest)
{
	size_t i = 1;

	while (i < rest->n && !is_byte_among(rest->p[i], "\"\r\n"))
		i += rest->p[i] == '\\' ? 2 : 1;
	if (i >= rest->n || rest->p[i] != '"')
		return (struct outline_token){ .kind = OUTLINE_BROKEN };
	if (i + 1 < rest->n && !is_byte_among(rest->p[i + 1], " )\r\n"))
		return (struct outline_token){ .kind = OUTLINE_BROKEN };
	return cut_token(rest, (struct outline_token){ .kind = OUTLINE_STRING }, i + 1);
}

static struct outline_token cut_literal_token(struct bytes *rest)
{
	const struct bytes announcement = bytes_trim(bytes_cut(rest, '\n'));
	struct bytes digits = bytes_from(announcement, bytes_find(announcement, '{') + 1);
	uint64_t size;

	if (!bytes_ends(digits, BYTES_LIT("}")))
		return (struct outline_token){ .kind = OUTLINE_BROKEN };
	digits.n -= bytes_ends(digits, BYTES_LIT("+}")) ? 2 : 1;
	if (!bytes_to_u64(digits, SIZE_MAX, &size))
		return (struct outline_token){ .kind = OUTLINE_BROKEN };
	*rest = bytes_from(*rest, (size_t)size);
	return (struct outline_token){ OUTLINE_LITERAL, announcement };
}

static struct outline_token next_outline_token(struct bytes *rest)
{
	size_t length = 1;

	if (rest->n == 0 || is_byte_among(rest->p[0], "\r\n"))
		return (struct outline_token){ .kind = OUTLINE_END };
	if (is_byte_among(rest->p[0], " ()"))
		return cut_token(rest, (struct outline_token){ .kind = OUTLINE_MARK }, 1);
	if (rest->p[0] == '"')
		return cut_string_token(rest);
	if (rest->p[0] == '{' || bytes_starts(*rest, BYTES_LIT("~{")))
		return cut_literal_token(rest);
	while (length < rest->n && !is_byte_among(rest->p[length], " ()\"{\r\n"))
		length++;
	return cut_token(rest, (struct outline_token){ .kind = OUTLINE_WORD }, length);
}

/* ---- arguments ---- */

static void stop_outline(struct outliner *o)
{
	buffer_add_str(o->to, "...");
	o->rest = BYTES_NONE;
	o->has_hidden = true;
}

static void add_to_outline(struct outliner *o, struct bytes text)
{
	if (o->to->n > IMAP_OUTLINE_MAX || !imap_outline_add_text(o->to, text, IMAP_OUTLINE_MAX - o->to->n))
		stop_outline(o);
}

/* Show the next COUNT words, strings and literals. */
static void outline_public_arguments(struct outliner *o, size_t count)
{
	while (count > 0) {
		const struct outline_token t = next_outline_token(&o->rest);

		if (t.kind == OUTLINE_END)
			return;
		if (t.kind == OUTLINE_BROKEN) {
			stop_outline(o);
			return;
		}
		add_to_outline(o, t.text);
		o->has_hidden |= t.kind == OUTLINE_LITERAL;
		count -= t.kind != OUTLINE_MARK;
	}
}

static bool is_set_or_date(struct bytes word)
{
	int64_t days;

	if (imap_date_parse(word, &days))
		return true;
	for (size_t i = 0; i < word.n; i++) {
		if (!is_byte_among(word.p[i], "0123456789:,*$-"))
			return false;
	}
	return true;
}

/* Whether WORD is an entry of metadata or one of Gmail's search keys, which have one value. */
static bool precedes_value(struct bytes word)
{
	if (bytes_starts_nocase(word, BYTES_LIT("/private/")) || bytes_starts_nocase(word, BYTES_LIT("/shared/")))
		return true;
	return words_have(BYTES_LIT("X-GM-LABELS X-GM-MSGID X-GM-RAW X-GM-THRID"), word);
}

static bool is_grammar_word(struct bytes word)
{
	if (imap_is_search_key(word) || precedes_value(word))
		return true;
	return words_have(BYTES_LIT(GRAMMAR_WORDS), word) || is_set_or_date(word);
}

/* Show the list that has just begun if it has only criteria for sorting, some of which are also search keys. */
static bool outline_sort_criteria(struct outliner *o)
{
	const struct bytes list = bytes_sub(o->rest, 0, bytes_find(o->rest, ')'));

	for (struct bytes rest = list, word; words_next(&rest, &word);) {
		if (!words_have(BYTES_LIT(SORT_WORDS), word))
			return false;
	}
	o->rest = bytes_from(o->rest, list.n);
	add_to_outline(o, list);
	return true;
}

static void outline_private_arguments(struct outliner *o, bool has_criteria)
{
	unsigned texts = 0; /* that the last word still needs */

	for (struct outline_token t; (t = next_outline_token(&o->rest)).kind != OUTLINE_END;) {
		if (t.kind == OUTLINE_MARK) {
			add_to_outline(o, t.text);
			if (has_criteria && t.text.p[0] == '(')
				has_criteria = !outline_sort_criteria(o);
		} else if (t.kind == OUTLINE_STRING) {
			add_to_outline(o, BYTES_LIT("\"...\""));
			o->has_hidden = true;
			texts -= texts > 0;
		} else if (t.kind == OUTLINE_LITERAL) {
			/* If its size is wrong, more of its text follows. */
			o->rest = BYTES_NONE;
			o->has_hidden = true;
			add_to_outline(o, t.text);
		} else if (t.kind == OUTLINE_WORD && texts == 0 && is_grammar_word(t.text)) {
			add_to_outline(o, t.text);
			texts = precedes_value(t.text) ? 1 : imap_search_key_texts(t.text);
		} else {
			stop_outline(o);
		}
	}
}

static void hide_arguments(struct outliner *o)
{
	if (next_outline_token(&o->rest).kind == OUTLINE_END)
		return;
	buffer_add_u8(o->to, ' ');
	stop_outline(o);
}

static bool stores_flags(struct bytes arguments)
{
	const struct bytes line = bytes_cut(&arguments, '\n');

	return bytes_search_lower(line, BYTES_LIT("annotation")) >= line.n;
}

static void outline_arguments(struct outliner *o, const struct imap_row *row)
{
	switch (row->verb) {
	case IMAP_REPLACE:
		outline_public_arguments(o, 1);
		[[fallthrough]];
	case IMAP_APPEND:
	case IMAP_SETANNOTATION:
	case IMAP_SETMETADATA:
		outline_public_arguments(o, 1);
		[[fallthrough]];
	case IMAP_ESEARCH:
	case IMAP_SEARCH:
	case IMAP_SORT:
	case IMAP_THREAD:
		outline_private_arguments(o, row->verb == IMAP_SORT);
		break;
	case IMAP_STORE:
		if (stores_flags(o->rest))
			outline_public_arguments(o, SIZE_MAX);
		else
			outline_private_arguments(o, false);
		break;
	default:
		if (words_have(BYTES_LIT(COMMANDS_WITHOUT_TEXT), bytes_of(row->name)))
			outline_public_arguments(o, SIZE_MAX);
		else
			hide_arguments(o);
	}
}

/* ---- commands ---- */

static struct bytes cut_head_word(struct bytes *rest)
{
	size_t length = 0;

	while (length < rest->n && !is_byte_among(rest->p[length], " \r\n"))
		length++;
	return cut_token(rest, (struct outline_token){ 0 }, length).text;
}

static struct bytes cut_next_head_word(struct bytes *rest)
{
	if (!bytes_starts(*rest, BYTES_LIT(" ")))
		return bytes_sub(*rest, 0, 0);
	*rest = bytes_from(*rest, 1);
	return cut_head_word(rest);
}

static struct outline_head read_outline_head(struct bytes command)
{
	struct outline_head h = { .arguments = command };

	h.tag = cut_head_word(&h.arguments);
	h.name = h.verb = cut_next_head_word(&h.arguments);
	if (bytes_equal_nocase_str(h.verb, "UID")) {
		h.verb = cut_next_head_word(&h.arguments);
		h.name.n += h.verb.n > 0 ? 1 + h.verb.n : 0;
	}
	h.row = imap_row_named(h.verb);
	return h;
}

/* Programs number their commands, and people type one character. */
static bool is_usual_tag(struct bytes tag)
{
	for (size_t i = 0; i < tag.n; i++) {
		if (ascii_is_digit(tag.p[i]))
			return true;
	}
	return tag.n == 1;
}

static bool has_lower_case_letter(struct bytes word)
{
	for (size_t i = 0; i < word.n; i++) {
		if (ascii_upper(word.p[i]) != word.p[i])
			return true;
	}
	return false;
}

/* A sentence such as "Please delete my account" begins like a command. One sign is not enough, because some programs
 * use random letters as tags, and others write commands in lower case. */
static bool may_be_prose(const struct outline_head *h, const struct imap_response *answer, bool is_out_of_sync)
{
	const int signs = !is_usual_tag(h->tag) + has_lower_case_letter(h->name) + is_out_of_sync;

	return signs >= 2 && !bytes_equal_nocase_str(answer->word, "OK");
}

/* An explanation quotes the command after a colon or in quotes. The parser puts "NAME: " before it. */
static struct bytes without_quotations(struct bytes text, const struct imap_row *row)
{
	const struct bytes name = bytes_of(row != NULL ? row->name : "");
	size_t end = 0;

	if (bytes_starts(text, name) && bytes_starts(bytes_from(text, name.n), BYTES_LIT(": ")))
		end = name.n + 2;
	while (end < text.n && !is_byte_among(text.p[end], ":\""))
		end++;
	return bytes_trim(bytes_sub(text, 0, end));
}

/* The arguments of a response code can have a URL with its token. */
static void outline_answer(struct buffer *to, const struct imap_response *answer, struct bytes text)
{
	struct outliner o = { .to = to };
	struct buffer line = { 0 };
	const struct bytes code = answer->code;

	buffer_add(&line, answer->word);
	if (code.n > 0)
		buffer_addf(&line, " [%.*s]", BYTES_FMT(bytes_sub(code, 0, bytes_find(code, ' '))));
	if (text.n > 0)
		buffer_addf(&line, " %.*s%s", BYTES_FMT(text), text.n < answer->text.n ? " ..." : "");
	add_to_outline(&o, buffer_bytes(&line));
	buffer_fini(&line);
}

bool imap_outline_may_lose_sync(struct bytes command, const struct imap_response *answer)
{
	const struct outline_head h = read_outline_head(command);

	return h.row == NULL || may_be_prose(&h, answer, false) || imap_framer_has_messages(command);
}

void imap_outline_make(struct imap_outline *outline, struct bytes command, const struct imap_response *answer,
                       bool is_out_of_sync)
{
	const struct outline_head h = read_outline_head(command);
	struct outliner o = { .rest = h.arguments, .to = &outline->command };
	const bool is_prose = may_be_prose(&h, answer, is_out_of_sync);
	struct bytes text = answer->text;

	if (h.row == NULL && (is_prose || !words_have(BYTES_LIT(FOREIGN_COMMANDS), h.verb))) {
		buffer_add_str(o.to, "(no known command)");
		outline_answer(&outline->answer, answer, BYTES_NONE);
		return;
	}
	add_to_outline(&o, h.name);
	if (h.row == NULL || is_prose)
		hide_arguments(&o);
	else
		outline_arguments(&o, h.row);
	if (is_prose || bytes_equal_nocase_str(answer->word, "OK"))
		text = BYTES_NONE;
	else if (o.has_hidden)
		text = without_quotations(text, h.row);
	outline_answer(&outline->answer, answer, text);
}

void imap_outline_fini(struct imap_outline *o)
{
	buffer_fini(&o->command);
	buffer_fini(&o->answer);
}
