/* config_lines.c - the syntax of imapd.conf: comments, continued lines and @include. */
#include <string.h>
#include <sys/stat.h>

#include "config_private.h"
#include "file.h"
#include "log.h"
#include "typed_text.h"

#define INCLUDED_FILES_MAX 64

struct splitting {
	struct config_lines *to;
	bool is_file;
	struct stat read[INCLUDED_FILES_MAX + 1];
	size_t read_count;
};

void config_line_judge(struct config_line *l, enum config_verdict verdict, const char *reason)
{
	l->verdict = verdict;
	l->reason = reason;
	l->is_doubtful = false;
}

void config_line_warn(struct arena *a, struct config_line *l, const char *text)
{
	l->reason = l->is_doubtful ? arena_printf(a, "%s; %s", l->reason, text) : text;
	l->is_doubtful = true;
}

bool config_line_is_setting(const struct config_line *l)
{
	return l->verdict == CONFIG_TAKEN || l->verdict == CONFIG_TRANSLATED;
}

struct config_line *config_lines_append(struct config_lines *to, const char *path, unsigned number, struct bytes text)
{
	struct config_line *l = arena_alloc(&to->arena, sizeof(*l));

	*l = (struct config_line){ .path = path, .number = number, .text = arena_str(&to->arena, text) };
	*(to->last != NULL ? &to->last->next : &to->first) = l;
	return to->last = l;
}

/* An unknown key is printed, so NAME must not be a key, a mistyped separator and the start of a password. */
static bool could_be_key(struct bytes name)
{
	for (size_t i = 0; i < name.n; i++) {
		if (typed_blank(bytes_from(name, i)) > 0 || (name.p[i] != 0 && strchr("=;,\"'", name.p[i]) != NULL))
			return false;
	}
	return name.n > 0;
}

/* A password may end in a backslash, so a line that can stand alone never continues another. */
static bool stands_alone(struct typed_text ahead)
{
	struct bytes line, name;
	size_t colon;

	(void)typed_text_line(&ahead, &line);
	line = typed_trim(line);
	colon = bytes_find(line, ':');
	name = typed_trim(bytes_sub(line, 0, colon));
	return typed_is_comment(line) ||
	       (colon < line.n && (config_key_of(name) != NULL ||
	                           (could_be_key(name) && (colon + 1 == line.n || line.p[colon + 1] <= ' '))));
}

/* Move a line with its continuations from TEXT to TO. False at the end of the text. */
static bool join_line(struct typed_text *text, struct buffer *to)
{
	struct bytes part;

	while (typed_text_line(text, &part)) {
		buffer_add(to, part);
		if (!bytes_ends(part, BYTES_LIT("\\")) || typed_is_comment(part) || stands_alone(*text))
			return true;
		to->n--;
	}
	return false;
}

static void split_setting(struct arena *a, struct config_line *l, struct bytes line)
{
	size_t colon = bytes_find(line, ':');
	struct bytes name = typed_trim(bytes_sub(line, 0, colon));

	if (typed_is_comment(line))
		return;
	if (bytes_find(line, '\0') < line.n) {
		config_line_judge(l, CONFIG_REFUSED, "contains a NUL byte");
	} else if (colon == line.n || (!could_be_key(name) && config_key_of(name) == NULL)) {
		config_line_judge(l, CONFIG_REFUSED, "is not \"key: value\"; it is not shown, as it may be a password");
	} else {
		l->name = l->written_name = arena_str(a, name);
		l->value = arena_str(a, bytes_trim(bytes_from(line, colon + 1)));
		l->verdict = CONFIG_TAKEN;
	}
}

static bool may_include(struct splitting *s, const char *path, struct fault *why)
{
	struct stat file;

	if (!s->is_file)
		return fault_set(why, FAULT_OPERATOR, "only a file can include another");
	if (stat(path, &file) != 0)
		return true; /* reading it tells why */
	if (!S_ISREG(file.st_mode))
		return fault_set(why, FAULT_OPERATOR, "%s is not a regular file", path);
	for (size_t i = 0; i < s->read_count; i++) {
		if (s->read[i].st_dev == file.st_dev && s->read[i].st_ino == file.st_ino)
			return fault_set(why, FAULT_OPERATOR, "%s is included twice or in a loop: remove this line",
			                 path);
	}
	if (s->read_count > INCLUDED_FILES_MAX)
		return fault_set(why, FAULT_OPERATOR, "more than %d files are included", INCLUDED_FILES_MAX);
	s->read[s->read_count++] = file;
	return true;
}

static void split_text(struct splitting *s, struct bytes text, const char *path);

static void include_file(struct splitting *s, struct config_line *l)
{
	struct arena *a = &s->to->arena;
	struct bytes name = typed_before_remark(bytes_of(l->value));
	struct buffer text = { 0 };
	struct fault why;
	const char *slash, *path;

	(void)typed_unquote(name, &name);
	slash = bytes_starts(name, BYTES_LIT("/")) ? NULL : strrchr(l->path, '/');
	path = arena_printf(a, "%.*s%.*s", slash != NULL ? (int)(slash + 1 - l->path) : 0, l->path, BYTES_FMT(name));
	l->verdict = CONFIG_COMMENT;
	if (may_include(s, path, &why) && file_read_all(path, CONFIG_MAX_SIZE, &text, NULL, &why))
		split_text(s, buffer_bytes(&text), path);
	else
		config_line_judge(l, CONFIG_REFUSED, arena_str(a, bytes_of(why.what)));
	buffer_fini(&text);
}

static void split_text(struct splitting *s, struct bytes content, const char *path)
{
	struct buffer line = { 0 };
	struct typed_text text;
	struct fault why;

	if (!typed_text_open(&text, content, path, &why)) {
		config_line_judge(config_lines_append(s->to, path, 1, BYTES_LIT("")), CONFIG_REFUSED,
		                  arena_str(&s->to->arena, bytes_of(why.what)));
		return;
	}
	for (unsigned number = 1; join_line(&text, &line); number = text.line + 1, buffer_clear(&line)) {
		struct config_line *l = config_lines_append(s->to, path, number, buffer_bytes(&line));

		split_setting(&s->to->arena, l, buffer_bytes(&line));
		if (bytes_equal_nocase_str(bytes_of(l->name), "@include"))
			include_file(s, l);
	}
	buffer_fini(&line);
}

void config_lines_split(struct config_lines *to, struct bytes text, const char *path, bool is_file)
{
	struct splitting s = { .to = to, .is_file = is_file };

	if (is_file && stat(path, &s.read[0]) == 0)
		s.read_count++;
	split_text(&s, text, path);
}

void config_line_fault(const struct config_line *l, struct fault *why)
{
	(void)fault_set(why, FAULT_OPERATOR, "%s", l->reason);
	if (l->number == 0) {
		(void)fault_context(why, "%.80s", l->path);
		return;
	}
	if (l->written_name != NULL)
		(void)fault_context(why, "%.80s", l->written_name);
	(void)fault_context(why, "%s: line %u", l->path, l->number);
}

void config_log_notices(const struct config *c)
{
	struct buffer keys = { 0 };

	for (const struct config_line *l = config_first_line(c); l != NULL; l = l->next) {
		if (l->is_doubtful && l->number == 0)
			log_event(LOG_WARNING, "config.variable.doubtful", LOG_STR("variable", l->path),
			          LOG_STR("why", l->reason));
		else if (l->is_doubtful)
			log_event(LOG_WARNING, "config.key.differs", LOG_STR("path", l->path),
			          LOG_U64("line", l->number), LOG_STR("key", l->written_name),
			          LOG_STR("why", l->reason));
		else if (l->verdict == CONFIG_IGNORED)
			buffer_addf(&keys, "%s%s", keys.n > 0 ? " " : "", l->written_name);
	}
	if (keys.n > 0)
		log_event(LOG_INFO, "config.keys.ignored", LOG_BYTES("keys", buffer_bytes(&keys)),
		          LOG_STR("hint", "roost config check tells why"));
	buffer_fini(&keys);
}
