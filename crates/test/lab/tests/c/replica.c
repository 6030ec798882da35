/* A client of libcpg that replicates files in the way of Proxmox VE's pmxcfs.
 *
 * After each change of the group, every member sends an index that is larger than
 * libcpg's limit for one message. The member with the latest version then sends
 * all files, about 16 MB. Between these rounds, every member keeps writing files.
 *
 * It prints one line for each event, and exits when Corosync stops:
 *
 *   synced MEMBERS         a round has completed
 *   state VERSION DIGEST   the digest of all files, after a round or a write
 */
#include <corosync/cpg.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FILES 32
#define FILE_SIZE (512 * 1024)
#define INDEX_SIZE (1536 * 1024)
#define WRITE_SIZE 4096

enum kind { INDEX, UPDATE, COMPLETE, WRITE };

struct header {
	uint64_t round, version;
	uint32_t kind, file;
};

static unsigned char files[FILES][FILE_SIZE];
static uint64_t digests[FILES], version, round_id, leader_version;
static uint32_t own_node, leader;
static size_t members, indexes;
static int is_synced, must_send_index, must_send_files;
static cpg_handle_t handle;

static uint64_t digest(const void *data, size_t size)
{
	uint64_t sum = 0xcbf29ce484222325ULL;
	for (size_t i = 0; i < size; i++)
		sum = (sum ^ ((const unsigned char *)data)[i]) * 0x100000001b3ULL;
	return sum;
}

static void store(uint32_t file, size_t offset, const void *data, size_t size)
{
	memcpy(files[file] + offset, data, size);
	digests[file] = digest(files[file], FILE_SIZE);
}

static void print_state(void)
{
	printf("state %lu %lx\n", version, digest(digests, sizeof digests));
}

static void on_message(cpg_handle_t h, const struct cpg_name *group, uint32_t node, uint32_t pid,
		       void *message, size_t size)
{
	struct header header;
	const char *body = (const char *)message + sizeof header;
	(void)h, (void)group, (void)pid;
	memcpy(&header, message, sizeof header);
	size -= sizeof header;
	if (header.round != round_id)
		return;
	if (header.kind == INDEX) {
		if (size != INDEX_SIZE)
			abort();
		if (indexes++ == 0 || header.version > leader_version) {
			leader = node;
			leader_version = header.version;
		}
		must_send_files = indexes == members && leader == own_node;
	} else if (header.kind == UPDATE) {
		store(header.file, 0, body, size);
	} else if (header.kind == COMPLETE) {
		version = leader_version;
		is_synced = 1;
		printf("synced %zu\n", members);
		print_state();
	} else {
		store(header.file, version++ % (FILE_SIZE / WRITE_SIZE) * WRITE_SIZE, body, size);
		print_state();
	}
}

static void on_change(cpg_handle_t h, const struct cpg_name *group, const struct cpg_address *list,
		      size_t count, const struct cpg_address *left, size_t left_count,
		      const struct cpg_address *joined, size_t joined_count)
{
	(void)h, (void)group, (void)left, (void)left_count, (void)joined, (void)joined_count;
	round_id = 0;
	for (size_t i = 0; i < count; i++)
		round_id += digest(&list[i].nodeid, 4) * list[i].pid;
	members = count;
	indexes = is_synced = must_send_files = 0;
	must_send_index = 1;
}

static void dispatch(int timeout_ms)
{
	struct pollfd ready = { .events = POLLIN };
	cpg_fd_get(handle, &ready.fd);
	poll(&ready, 1, timeout_ms);
	if (cpg_dispatch(handle, CS_DISPATCH_ALL) != CS_OK)
		exit(0);
}

/* Sends a message, unless its round has been superseded. */
static void send_in(uint64_t round, enum kind kind, uint32_t file, void *body, size_t size)
{
	struct header header = { round, version, kind, file };
	struct iovec parts[] = { { &header, sizeof header }, { body, size } };
	while (round == round_id) {
		cs_error_t result = cpg_mcast_joined(handle, CPG_TYPE_AGREED, parts, size ? 2 : 1);
		if (result == CS_OK)
			return;
		if (result != CS_ERR_TRY_AGAIN && result != CS_ERR_INTERRUPT)
			exit(1);
		dispatch(10);
	}
}

int main(void)
{
	static unsigned char index[INDEX_SIZE];
	cpg_callbacks_t callbacks = { on_message, on_change };
	struct cpg_name group = { 7, "replica" };
	cs_error_t result;
	setvbuf(stdout, NULL, _IOLBF, 0);
	if (cpg_initialize(&handle, &callbacks) != CS_OK || cpg_local_get(handle, &own_node) != CS_OK)
		return 1;
	srand(own_node);
	for (size_t i = 0; i < sizeof files; i++)
		files[i / FILE_SIZE][i % FILE_SIZE] = rand();
	while ((result = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN)
		poll(NULL, 0, 100);
	while (result == CS_OK) {
		uint64_t round = round_id;
		if (must_send_index) {
			must_send_index = 0;
			send_in(round, INDEX, 0, index, sizeof index);
		} else if (must_send_files) {
			must_send_files = 0;
			for (uint32_t file = 0; file < FILES; file++)
				send_in(round, UPDATE, file, files[file], FILE_SIZE);
			send_in(round, COMPLETE, 0, NULL, 0);
		} else if (is_synced) {
			send_in(round, WRITE, rand() % FILES, files[rand() % FILES], WRITE_SIZE);
			poll(NULL, 0, 200);
		}
		dispatch(100);
	}
	return 1;
}
