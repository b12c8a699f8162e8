/* faults.c - parses faults, and decides when they happen. */
#include "faults.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#define MAX_FAULTS 64
#define MAX_NUMBER UINT64_C(1000000000)
#define FIRED_FILE STATE_DIR "/fired"

/* With any fault, every thread of the product also pauses now and then, so that the others can run until all wait. */
#define NOISE_NS (3 * MS)
#define NOISE_ONE_IN 100

/* A slow thread is delayed at most of its wake-ups, and at a few of its other steps. */
#define SLOW_WAKEUP_ONE_IN 2
#define SLOW_STEP_ONE_IN 32

/* In chaos, this share of the threads is slow, and the set changes after up to MAX_CHAOS_PERIOD_NS. */
#define CHAOS_ONE_IN 7
#define MAX_CHAOS_PERIOD_NS (4 * SECOND)

enum kind {
	SLOW,
	CHAOS,
	STALL,
	HANG,
	CRASH,
	FAIL,
	DELAY,
	CUT,
	RESET,
	RARE,
	DISK,
	FREEZE,
	STUCK,
	BROKEN,
	BLOCKED,
	MUTE
};

/* The letters are the fields after the name: a Glob of threads or processes, a Peer's glob, Milliseconds, a Number, an
 * Errno, and optionally a glob of points (Where). */
static const struct {
	const char *name, *fields, *usage;
} kinds[] = {
	[SLOW] = { "slow", "GM", "the form is slow,THREADS,MS" },
	[CHAOS] = { "chaos", "M", "the form is chaos,MS" },
	[STALL] = { "stall", "GMN", "the form is stall,THREADS,MS,N" },
	[HANG] = { "hang", "GMN", "the form is hang,THREADS,MS,N" },
	[CRASH] = { "crash", "GNW", "the form is crash,THREADS,N[,CALL:PATH]" },
	[FAIL] = { "fail", "GNEW", "the form is fail,THREADS,N,EIO|ENOSPC[,CALL:PATH]" },
	[DELAY] = { "delay", "GPM", "the form is delay,PROCESSES,PROCESSES,MS" },
	[CUT] = { "cut", "GPMN", "the form is cut,PROCESSES,PROCESSES,MS,N" },
	[RESET] = { "reset", "GPN", "the form is reset,PROCESSES,PROCESSES,N" },
	[RARE] = { "rare", "N", "the form is rare,PERCENT" },
	[DISK] = { "disk", "GM", "the form is disk,THREADS,MS" },
	[FREEZE] = { "freeze", "GMN", "the form is freeze,THREADS,MS,RUNNING_MS" },
	[STUCK] = { "stuck", "G", "the form is stuck,THREADS" },
	[BROKEN] = { "broken", "GEW", "the form is broken,THREADS,EIO|ENOSPC[,CALL:PATH]" },
	[BLOCKED] = { "blocked", "GW", "the form is blocked,THREADS[,CALL:PATH]" },
	[MUTE] = { "mute", "GP", "the form is mute,SENDERS,RECEIVERS" },
};

struct fault {
	enum kind kind;
	char text[256];
	char glob[96], peer[96], where[96];
	uint64_t duration_ns, number;
	int error;

	bool belongs_to_window;
	uint64_t opportunities;
	uint64_t until_ns; /* of a cut or a hang */
};

static struct fault faults[MAX_FAULTS];
static size_t fault_count;
static bool is_window_open;
static uint64_t longest_outside_window_ns = NEVER;

#define EACH_FAULT(f) for (struct fault *f = faults; f < faults + fault_count; f++)

static bool matches(const char *glob, const char *name)
{
	return fnmatch(glob, name, 0) == 0;
}

static bool parse_field(struct fault *f, char type, const char *text)
{
	char *end;
	const uint64_t number = strtoull(text, &end, 10);
	const bool is_number = *end == '\0' && number > 0 && number <= MAX_NUMBER;

	switch (type) {
	case 'M':
		f->duration_ns = number * MS;
		return is_number;
	case 'N':
		f->number = number;
		return is_number && (f->kind != RARE || number <= 100);
	case 'E':
		f->error = strcmp(text, "EIO") == 0 ? EIO : strcmp(text, "ENOSPC") == 0 ? ENOSPC : 0;
		return f->error != 0;
	default:
		return *text != '\0' && snprintf(type == 'G'   ? f->glob
		                                 : type == 'P' ? f->peer
		                                               : f->where,
		                                 sizeof f->glob, "%s", text) < (int)sizeof f->glob;
	}
}

static void select_everywhere(void)
{
	EACH_THREAD (t)
		faults_select(t);
}

const char *faults_add(const char *text)
{
	struct fault f = { .glob = "*", .where = "*", .belongs_to_window = is_window_open };
	char copy[sizeof f.text], *rest = copy;
	const char *name, *type;

	if (fault_count == MAX_FAULTS || strlen(text) >= sizeof f.text)
		return "there are too many faults, or this one is too long";
	memcpy(f.text, text, strlen(text) + 1);
	memcpy(copy, f.text, sizeof copy);
	name = strsep(&rest, ",");
	while (f.kind < COUNT_OF(kinds) && strcmp(kinds[f.kind].name, name) != 0)
		f.kind++;
	if (f.kind == COUNT_OF(kinds))
		return "the kinds are slow, chaos, stall, hang, crash, fail, delay, cut, reset, rare, disk, freeze, "
		       "stuck, broken, blocked and mute";
	for (type = kinds[f.kind].fields; *type != '\0' && rest != NULL; type++)
		if (!parse_field(&f, *type, strsep(&rest, ",")))
			return kinds[f.kind].usage;
	if (rest != NULL || (*type != '\0' && *type != 'W'))
		return kinds[f.kind].usage;
	faults[fault_count++] = f;
	select_everywhere();
	return NULL;
}

void faults_limit_delays(uint64_t ns)
{
	longest_outside_window_ns = ns;
}

void faults_open_window(void)
{
	is_window_open = true;
}

void faults_close_window(void)
{
	is_window_open = false;
	while (fault_count > 0 && faults[fault_count - 1].belongs_to_window)
		fault_count--;
	EACH_FAULT (f)
		f->until_ns = 0;
	EACH_THREAD (t)
		t->stalled_until_ns = 0;
	select_everywhere();
}

bool faults_window_is_open(void)
{
	return is_window_open;
}

void faults_select(struct thread *t)
{
	t->faults = 0;
	EACH_FAULT (f) {
		if (!t->process->is_product || !matches(f->glob, t->label))
			continue;
		t->faults |= UINT64_C(1) << (f - faults);
		if (f->kind != DELAY)
			counter("matched %s", f->text)->value = 1;
	}
}

static bool selects(const struct fault *f, const struct thread *t)
{
	return (t->faults >> (f - faults) & 1) != 0;
}

static void announce(const char *line)
{
	FILE *out = fopen(FIRED_FILE, "ae");

	if (out == NULL || fprintf(out, "%s\n", line) < 0 || fclose(out) != 0)
		die(EXIT_BROKEN, "cannot write " FIRED_FILE ":");
	counter("fired %s", line)->value++;
}

void faults_start(void)
{
	EACH_FAULT (f)
		if (f->kind == SLOW || f->kind == CHAOS || f->kind == DELAY || f->kind == RARE)
			announce(f->text);
}

/* Counts an opportunity. If it is the chosen one, the test, the report and the trace learn of it. */
static bool happens(struct fault *f, const char *subject, const char *detail)
{
	char line[1024];

	if (!is_window_open || ++f->opportunities != f->number)
		return false;
	snprintf(line, sizeof line, "%s at %.3f s: %.100s %.500s", f->text, elapsed_s(), subject, detail);
	announce(line);
	if (trace != NULL)
		fprintf(trace, "fault %s\n", line);
	return true;
}

/* The longest delay of T at the moment, or 0. */
static uint64_t slowness_ns(const struct thread *t)
{
	EACH_FAULT (f) {
		if (f->kind == SLOW && selects(f, t))
			return f->duration_ns;
		if (f->kind == CHAOS) {
			const uint64_t period = (MAX_CHAOS_PERIOD_NS >> random_for("period", 0) % 6);
			const uint64_t draw = random_for(t->label, now() / period);

			if (draw % CHAOS_ONE_IN == 0)
				return f->duration_ns >> (draw >> 32) % 4;
		}
	}
	return 0;
}

uint64_t faults_delay_ns(const struct thread *t, bool is_wakeup)
{
	uint64_t longest;

	if (!t->process->is_product || fault_count == 0)
		return 0;
	longest = earlier(slowness_ns(t), is_window_open ? NEVER : longest_outside_window_ns);
	if (longest > 0 && random_one_in(is_wakeup ? SLOW_WAKEUP_ONE_IN : SLOW_STEP_ONE_IN))
		return random_below(longest);
	return random_one_in(NOISE_ONE_IN) ? random_below(NOISE_NS) : 0;
}

bool faults_stall(struct thread *t)
{
	EACH_FAULT (f) {
		if (f->kind != STALL || !selects(f, t) || !happens(f, t->label, "stalls"))
			continue;
		EACH_THREAD (other)
			if (other->process == t->process && selects(f, other))
				other->stalled_until_ns = now() + f->duration_ns;
		return true;
	}
	return false;
}

void faults_begin_operation(void)
{
	counter("operations")->value += is_window_open;
	EACH_FAULT (f)
		if (f->kind == HANG)
			f->until_ns = happens(f, f->glob, "hangs") ? now() + f->duration_ns : 0;
}

/* A lasting fault acts in every window, and is announced when it first does. */
static bool acts(struct fault *f)
{
	if (is_window_open && f->opportunities++ == 0)
		announce(f->text);
	return is_window_open;
}

static bool afflicts(struct fault *f, enum kind kind, const struct thread *t)
{
	return f->kind == kind && selects(f, t) && acts(f);
}

uint64_t faults_sync_ns(const struct thread *t)
{
	EACH_FAULT (f)
		if (afflicts(f, DISK, t))
			return f->duration_ns;
	return 0;
}

uint64_t faults_hang_end_ns(const struct thread *t)
{
	uint64_t end = 0;

	for (struct fault *f = faults; t->faults != 0 && f < faults + fault_count; f++) {
		if (f->kind == HANG && selects(f, t))
			end = later(end, f->until_ns);
		if (afflicts(f, STUCK, t))
			return NEVER;
		if (afflicts(f, FREEZE, t))
			end = later(end, now() - now() % (f->duration_ns + f->number * MS) + f->duration_ns);
	}
	return end;
}

int faults_at_disk(const struct thread *t, const char *point)
{
	counter("changes %s", t->label)->value++;
	EACH_FAULT (f)
		if ((f->kind == CRASH || f->kind == FAIL) && selects(f, t) && matches(f->where, point) &&
		    happens(f, t->label, point))
			return f->kind == CRASH ? FAULT_CRASH : f->error;
	EACH_FAULT (f)
		if (matches(f->where, point) && afflicts(f, BROKEN, t))
			return f->error;
	return 0;
}

bool faults_block_change(const struct thread *t, const char *point)
{
	EACH_FAULT (f)
		if (matches(f->where, point) && afflicts(f, BLOCKED, t))
			return true;
	return false;
}

bool faults_mute(const char *from, const char *to)
{
	counter("link %s %s", from, to)->value += is_window_open;
	EACH_FAULT (f)
		if (f->kind == MUTE && matches(f->glob, from) && matches(f->peer, to) && acts(f))
			return true;
	return false;
}

bool faults_concern_network(void)
{
	EACH_FAULT (f)
		if (f->kind == DELAY)
			return true;
	return is_window_open;
}

static bool connects(const struct fault *f, const char *a, const char *b)
{
	return (f->kind == DELAY || f->kind == CUT || f->kind == RESET) &&
	       ((matches(f->glob, a) && matches(f->peer, b)) || (matches(f->glob, b) && matches(f->peer, a)));
}

bool faults_at_send(const char *from, const char *to, uint64_t *due_ns)
{
	if (is_window_open)
		counter("sends %s %s", strcmp(from, to) < 0 ? from : to, strcmp(from, to) < 0 ? to : from)->value++;
	EACH_FAULT (f) {
		uint64_t due;

		if (!connects(f, from, to))
			continue;
		counter("matched %s", f->text)->value = 1;
		if (f->kind != DELAY && happens(f, from, to)) {
			if (f->kind == RESET)
				return false;
			f->until_ns = now() + f->duration_ns;
		}
		due = f->kind == DELAY ? now() + random_below(f->duration_ns) : f->until_ns;
		*due_ns = later(*due_ns, due);
	}
	return true;
}

bool faults_take_rare_path(const char *name)
{
	EACH_FAULT (f)
		if (f->kind == RARE && random_below(100) < f->number) {
			counter("reached %s", name)->value++;
			return true;
		}
	return false;
}
