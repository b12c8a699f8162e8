/* password_memory.c - limits the memory of the password hashes that a process computes concurrently.
 *
 * Usual and large hashes have separate budgets, so a usual one never waits for a large one. Each budget serves its
 * threads in their order of arrival. */
#include <argon2.h>
#include <pthread.h>
#include <sys/mman.h>

#include "password_private.h"

#define USUAL_HASH_KIB (64u << 10) /* the default of PHP and Dovecot */

struct hash_budget {
	uint64_t free_kib;
	uint64_t arrived, served; /* threads */
};

static struct {
	pthread_mutex_t lock;
	pthread_cond_t changed;
	struct hash_budget usual, large;
} hash_memory = { .lock = PTHREAD_MUTEX_INITIALIZER,
	          .changed = PTHREAD_COND_INITIALIZER,
	          .usual.free_kib = 2 * (uint64_t)USUAL_HASH_KIB,
	          .large.free_kib = MAX_MEMORY_KIB };

static struct hash_budget *budget_for(uint64_t kib)
{
	return kib <= USUAL_HASH_KIB ? &hash_memory.usual : &hash_memory.large;
}

void password_memory_reserve(uint64_t kib)
{
	struct hash_budget *b = budget_for(kib);
	uint64_t turn;

	if (kib == 0)
		return;
	(void)pthread_mutex_lock(&hash_memory.lock);
	turn = b->arrived++;
	while (b->served != turn || b->free_kib < kib)
		(void)pthread_cond_wait(&hash_memory.changed, &hash_memory.lock);
	b->served++;
	b->free_kib -= kib;
	(void)pthread_cond_broadcast(&hash_memory.changed);
	(void)pthread_mutex_unlock(&hash_memory.lock);
}

void password_memory_release(uint64_t kib)
{
	(void)pthread_mutex_lock(&hash_memory.lock);
	budget_for(kib)->free_kib += kib;
	(void)pthread_cond_broadcast(&hash_memory.changed);
	(void)pthread_mutex_unlock(&hash_memory.lock);
}

/* malloc() would keep a freed block of up to 32 MiB for each thread. */
static int map_argon2_memory(uint8_t **memory_r, size_t size)
{
	void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	*memory_r = memory == MAP_FAILED ? NULL : memory;
	return memory == MAP_FAILED ? ARGON2_MEMORY_ALLOCATION_ERROR : ARGON2_OK;
}

static void unmap_argon2_memory(uint8_t *memory, size_t size)
{
	(void)munmap(memory, size);
}

/* argon2_verify() would start a thread for each lane, so that one hash could occupy all cores. */
bool password_argon2(const struct argon2_setting *s, struct bytes password, uint8_t *result, size_t size,
                     struct fault *why)
{
	argon2_context context = { .outlen = (uint32_t)size,
		                   .pwd = (uint8_t *)(uintptr_t)password.p,
		                   .pwdlen = (uint32_t)password.n,
		                   .salt = (uint8_t *)(uintptr_t)s->salt,
		                   .saltlen = (uint32_t)s->salt_size,
		                   .t_cost = s->passes,
		                   .m_cost = s->memory_kib,
		                   .lanes = s->lanes,
		                   .threads = 1,
		                   .version = s->version,
		                   .allocate_cbk = map_argon2_memory,
		                   .free_cbk = unmap_argon2_memory };
	int status;

	context.out = result;
	password_memory_reserve(s->memory_kib);
	status = argon2_ctx(&context, s->is_id ? Argon2_id : Argon2_i);
	password_memory_release(s->memory_kib);
	return status == ARGON2_OK ||
	       fault_set(why, FAULT_TRANSIENT, "cannot compute the password's hash: %s", argon2_error_message(status));
}
