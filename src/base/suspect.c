/* suspect.c - the threads' scopes, the set of inputs that are left out, and the detection of hangs.
 *
 * A hang is measured in the thread's own processor time, or in checks that find it asleep. Time in which it waits for
 * a processor or a disk, or is frozen, therefore never counts. */
#include "suspect.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>
#include <xxhash.h>

#include "list.h"

#define HASHED_END_BYTES (64u << 10)
#define SIGNAL_STACK_BYTES (256u << 10)
#define BYTES_PER_EXTRA_SECOND (1u << 20)
#define WAITING_WORK_FACTOR 12 /* work that may wait is not divided into short steps */
#define FIELDS_BEFORE_UTIME 10 /* after the state; see proc_pid_stat(5) */

struct working_thread {
	struct suspect_scope *_Atomic scope; /* other threads only compare it with NULL */
	_Atomic uint64_t step, hung_step;
	_Atomic enum suspect_waits waits;
	_Atomic size_t size;
	pthread_t handle;
	pid_t id; /* 0: not registered */
	void *signal_stack;

	/* Guarded by WORKING_LOCK. */
	struct list in_all;
	uint64_t checked_step, checked_cpu_ms, stuck_ms;
};

static thread_local struct working_thread own_work;
static pthread_mutex_t working_lock = PTHREAD_MUTEX_INITIALIZER;
static struct list working_threads = { &working_threads, &working_threads };
static pthread_key_t working_key;

/* A key keeps its slot, so a reader without a lock never misses it. 0 marks a free slot. */
static _Atomic uint64_t left_out_keys[SUSPECT_MAX_LEFT_OUT];
static _Atomic size_t left_out_end;

/* ---- scopes ---- */

static void unregister_working_thread(void *unused)
{
	(void)pthread_mutex_lock(&working_lock);
	list_remove(&own_work.in_all);
	(void)pthread_mutex_unlock(&working_lock);
	if (own_work.signal_stack != NULL && sigaltstack(&(stack_t){ .ss_flags = SS_DISABLE }, NULL) == 0)
		(void)munmap(own_work.signal_stack, SIGNAL_STACK_BYTES);
}

/* After endless recursion, the handler needs a stack of its own. A sanitizer may have provided one. */
static void add_signal_stack(void)
{
	stack_t present;
	void *memory;

	if (sigaltstack(NULL, &present) != 0 || (present.ss_flags & SS_DISABLE) == 0)
		return;
	memory = mmap(NULL, SIGNAL_STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
	if (memory == MAP_FAILED)
		return;
	own_work.signal_stack = memory;
	(void)sigaltstack(&(stack_t){ .ss_sp = memory, .ss_size = SIGNAL_STACK_BYTES }, NULL);
}

static void register_working_thread(void)
{
	static bool has_key;

	own_work.handle = pthread_self();
	own_work.id = gettid();
	add_signal_stack();
	(void)pthread_mutex_lock(&working_lock);
	has_key = has_key || pthread_key_create(&working_key, unregister_working_thread) == 0;
	if (has_key && pthread_setspecific(working_key, &own_work) == 0)
		list_push(&working_threads, &own_work.in_all);
	(void)pthread_mutex_unlock(&working_lock);
}

void suspect_note_progress(void)
{
	atomic_store_explicit(&own_work.step, atomic_load_explicit(&own_work.step, memory_order_relaxed) + 1,
	                      memory_order_relaxed);
}

static void set_innermost_scope(struct suspect_scope *s)
{
	suspect_note_progress();
	if (s != NULL) {
		atomic_store_explicit(&own_work.waits, s->waits, memory_order_relaxed);
		atomic_store_explicit(&own_work.size, s->size, memory_order_relaxed);
	}
	atomic_store_explicit(&own_work.scope, s, memory_order_release);
}

struct suspect_scope *suspect_innermost(void)
{
	return atomic_load_explicit(&own_work.scope, memory_order_relaxed);
}

void suspect_enter(struct suspect_scope *s, const struct suspect *suspect, enum suspect_waits waits)
{
	if (own_work.id == 0)
		register_working_thread();
	*s = (struct suspect_scope){ .suspect = suspect, .outer = suspect_innermost(), .waits = waits };
	s->size = MAX(suspect != NULL ? suspect->size : 0, s->outer != NULL ? s->outer->size : 0);
	set_innermost_scope(s);
}

void suspect_leave(struct suspect_scope *s)
{
	set_innermost_scope(s->outer);
}

struct suspect suspect_current(void)
{
	for (const struct suspect_scope *s = suspect_innermost(); s != NULL; s = s->outer) {
		if (s->suspect != NULL && s->suspect->key != 0)
			return *s->suspect;
	}
	return (struct suspect){ 0 };
}

/* ---- keys ---- */

uint64_t suspect_hash(uint64_t key, struct bytes data)
{
	if (data.n <= 2 * HASHED_END_BYTES)
		return XXH3_64bits_withSeed(data.p, data.n, key);
	key = XXH3_64bits_withSeed(data.p, HASHED_END_BYTES, key + data.n);
	return XXH3_64bits_withSeed(data.p + data.n - HASHED_END_BYTES, HASHED_END_BYTES, key);
}

bool suspect_may_be_left_out(uint64_t key, uint64_t mask)
{
	for (size_t i = left_out_end; i-- > 0;) {
		const uint64_t listed = left_out_keys[i];

		if (listed != 0 && ((listed ^ key) & mask) == 0)
			return true;
	}
	return false;
}

bool suspect_is_left_out(uint64_t key)
{
	return suspect_may_be_left_out(key, UINT64_MAX);
}

void suspect_set_left_out(const uint64_t *keys, size_t count)
{
	size_t end = 0, slot = 0;

	for (size_t i = 0; i < left_out_end; i++) {
		size_t k = 0;

		while (k < count && keys[k] != left_out_keys[i])
			k++;
		if (k < count)
			end = i + 1;
		else
			left_out_keys[i] = 0;
	}
	for (size_t k = 0; k < count; k++) {
		while (slot < SUSPECT_MAX_LEFT_OUT && left_out_keys[slot] != 0)
			slot++;
		if (slot < SUSPECT_MAX_LEFT_OUT && !suspect_is_left_out(keys[k])) {
			left_out_keys[slot] = keys[k];
			end = MAX(end, slot + 1);
		}
	}
	left_out_end = end;
}

/* ---- hangs ---- */

static struct bytes read_thread_file(const struct working_thread *t, const char *name, char *to, size_t size)
{
	ssize_t n;
	int fd;

	(void)snprintf(to, size, "/proc/self/task/%d/%s", (int)t->id, name);
	fd = open(to, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return BYTES_NONE;
	n = read(fd, to, size);
	(void)close(fd);
	return bytes_make(to, n > 0 ? (size_t)n : 0);
}

/* The holder of a lock may be waiting for a disk. The file has "0" if the kernel does not name its function. */
static bool may_sleep_now(const struct working_thread *t)
{
	struct bytes function;
	char text[128];

	if (t->waits != WAITS_FOR_LOCKS)
		return t->waits == WAITS_FOR_ANYTHING;
	function = read_thread_file(t, "wchan", text, sizeof(text));
	return function.n <= 1 || bytes_search(function, BYTES_LIT("futex")) < function.n;
}

/* How much of the last second counts. No more than that does, because the clocks of a paused virtual machine jump. */
static uint64_t measure_stuck_ms(struct working_thread *t)
{
	char text[512];
	struct bytes fields = read_thread_file(t, "stat", text, sizeof(text)), state;
	const uint64_t before_ms = t->checked_cpu_ms;
	uint64_t ticks;

	fields = bytes_from(fields, bytes_rfind(fields, ')') + 2);
	state = bytes_cut(&fields, ' ');
	for (size_t i = 0; i < FIELDS_BEFORE_UTIME; i++)
		(void)bytes_cut(&fields, ' ');
	if (!bytes_to_u64(bytes_cut(&fields, ' '), UINT64_MAX / 1000, &ticks))
		return 0;
	t->checked_cpu_ms = ticks * 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
	if (bytes_equal_str(state, "S") && !may_sleep_now(t))
		return 1000;
	return before_ms < t->checked_cpu_ms ? MIN(t->checked_cpu_ms - before_ms, 1000) : 0;
}

static void check_working_thread(struct working_thread *t, uint64_t limit_s)
{
	const uint64_t step = t->step;

	if (step != t->checked_step) {
		t->checked_step = step;
		t->checked_cpu_ms = UINT64_MAX;
		t->stuck_ms = 0;
		return;
	}
	limit_s += t->size / BYTES_PER_EXTRA_SECOND;
	if (t->waits == WAITS_FOR_ANYTHING)
		limit_s *= WAITING_WORK_FACTOR;
	t->stuck_ms += measure_stuck_ms(t);
	if (t->stuck_ms >= limit_s * 1000 && t->step == step && atomic_exchange(&t->hung_step, step) == 0)
		(void)pthread_kill(t->handle, SIGABRT);
}

bool suspect_check_hangs(uint64_t limit_s)
{
	bool is_any_working = false;

	(void)pthread_mutex_lock(&working_lock);
	for (struct list *at = working_threads.next; at != &working_threads; at = at->next) {
		struct working_thread *t = LIST_OBJECT(at, struct working_thread, in_all);

		if (t->scope != NULL) {
			is_any_working = true;
			check_working_thread(t, limit_s);
		}
	}
	(void)pthread_mutex_unlock(&working_lock);
	return is_any_working;
}

bool suspect_has_hung(bool *is_same_step_r)
{
	*is_same_step_r = own_work.hung_step == own_work.step;
	return own_work.hung_step != 0;
}
