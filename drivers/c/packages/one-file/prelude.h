/* Quoring as one C file, for processors that have no library. It needs GCC or Clang, and of the C
 * library only memcpy, memmove, memset and memcmp. Compile it with -Os.
 *
 * The functions below are generated from Quoring's Rust source. Do not edit them. They keep
 * addresses in 32-bit integers, and share nothing but constants.
 */
#undef QUORING_NO_KEY /* it renames functions that this file defines */
#include "quoring.h"
#include "quoring_binding.h"
#include "quoring_can.h"
#include "quoring_diagnosis.h"
#include "quoring_links.h"
#include "quoring_rs485.h"
#include "quoring_time.h"
#include "quoring_updates.h"
#include "quoring_witness.h"

#if !defined(__GNUC__)
#error "quoring.c needs the attributes and builtins of GCC. Compile it with GCC or Clang."
#elif __SIZEOF_POINTER__ != 4 || __SIZEOF_INT__ != 4 || __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__
#error "quoring.c needs a 32-bit little-endian processor. On 64-bit Linux, link libquoring.a."
#elif !defined(__XTENSA__) && !defined(__ARM_EABI__) && !defined(__riscv)
/* These pass a pointer to a function like an integer, and align 64-bit fields to 8 bytes. */
#error "quoring.c knows the calling conventions of Xtensa, ARM and RISC-V only. Use one of them."
#else

/* A translation keeps what Rust has left unused, and copies padding that was never written. */
#pragma GCC diagnostic ignored "-Wunused-parameter"
#pragma GCC diagnostic ignored "-Wunused-variable"
#pragma GCC diagnostic ignored "-Wtype-limits"
#if defined(__clang__)
#pragma GCC diagnostic ignored "-Wunknown-warning-option"
#pragma GCC diagnostic ignored "-Wself-assign"
#pragma GCC diagnostic ignored "-Wunused-function"
#endif
#pragma GCC diagnostic ignored "-Wunused-but-set-parameter"
#pragma GCC diagnostic ignored "-Wunused-but-set-variable"
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
/* Rust gives an empty slice a small number as its address, and never reads there. */
#pragma GCC diagnostic ignored "-Warray-bounds"

typedef uint8_t u8;
typedef uint16_t u16;
typedef uint32_t u32;
typedef uint64_t u64;
typedef int8_t s8;
typedef int16_t s16;
typedef int32_t s32;
typedef int64_t s64;

/* Values in memory, by their alignment. Xtensa and Cortex-M0 fault on an unaligned word. */
#define IN_MEMORY(type)                                          \
    typedef type __attribute__((may_alias, aligned(1))) type##_1; \
    typedef type __attribute__((may_alias, aligned(2))) type##_2; \
    typedef type __attribute__((may_alias, aligned(4))) type##_4; \
    typedef type __attribute__((may_alias, aligned(8))) type##_8;
IN_MEMORY(u8) IN_MEMORY(u16) IN_MEMORY(u32) IN_MEMORY(u64) IN_MEMORY(s8) IN_MEMORY(s16) IN_MEMORY(s32)

#define ADDRESS(pointer) ((u32)(uintptr_t)(pointer))
#define POINTER(address) ((void *)(uintptr_t)(address))
#define AT(type, address) (*(type *)POINTER(address))

/* Rust has inlined what is worth it. More would add up the frames of functions on the stack. */
#define FUNCTION static __attribute__((noinline))
/* The code relies on this alignment: it adds offsets with `|`. */
#define ALIGNED __attribute__((aligned(16)))
#define FRAME(size) u8 frame[size] ALIGNED

/* Atomic accesses are volatile ones with fences. Unlike __atomic_store_n, they never need a helper
 * function. The signal fence keeps the compiler from moving later accesses before the store. */
#define FENCE() __atomic_thread_fence(__ATOMIC_SEQ_CST)
#define ACQUIRE() __atomic_thread_fence(__ATOMIC_ACQUIRE)
#define RELEASE(store) \
    (__atomic_thread_fence(__ATOMIC_RELEASE), (store), __atomic_signal_fence(__ATOMIC_SEQ_CST))

#define call_memcpy(to, from, size) ADDRESS(__builtin_memcpy(POINTER(to), POINTER(from), size))
#define call_memmove(to, from, size) ADDRESS(__builtin_memmove(POINTER(to), POINTER(from), size))
#define call_memset(to, byte, size) ADDRESS(__builtin_memset(POINTER(to), (int)(byte), size))
#define call_memcmp(left, right, size) (u32)__builtin_memcmp(POINTER(left), POINTER(right), size)

static inline u32 clz32(u32 x) { return x ? (u32)__builtin_clz(x) : 32; }
static inline u64 clz64(u64 x) { return x ? (u64)__builtin_clzll(x) : 64; }
static inline u32 ctz32(u32 x) { return x ? (u32)__builtin_ctz(x) : 32; }
static inline u64 ctz64(u64 x) { return x ? (u64)__builtin_ctzll(x) : 64; }
static inline u32 popcnt32(u32 x) { return (u32)__builtin_popcount(x); }
static inline u64 popcnt64(u64 x) { return (u64)__builtin_popcountll(x); }
static inline u32 rotl32(u32 x, u32 by) { return x << by % 32 | x >> -by % 32; }
static inline u64 rotl64(u64 x, u64 by) { return x << by % 64 | x >> -by % 64; }

/* GENERATED */
#endif
