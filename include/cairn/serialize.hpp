/* How cairn.hpp stores C++ values: the element types of arrays, and the writer and reader of
 * callbacks. Include <cairn/cairn.hpp> instead of this file. */
#ifndef CAIRN_SERIALIZE_HPP
#define CAIRN_SERIALIZE_HPP

#include <array>
#include <cairn/snapshot.h>
#include <complex>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>
#if __cplusplus >= 201703L
#include <string_view>
#endif
#if __cplusplus >= 202002L
#include <span>
#endif

namespace cairn
{

/* A failed call. If it is not caught, it ends the job as cairn::leave does. */
class error : public std::runtime_error
{
  public:
    error(cairn_status status, const std::string &text) : std::runtime_error(text), status_(status)
    {
    }
    cairn_status status() const noexcept
    {
        return status_;
    }

  private:
    cairn_status status_;
};

namespace detail
{

template <bool Condition> using only_if = typename std::enable_if<Condition, int>::type;

/* A value whose bytes are all of it. */
template <class T>
struct is_plain : std::integral_constant<bool, std::is_trivially_copyable<T>::value && !std::is_pointer<T>::value> {
};
template <class T> struct is_plain<std::complex<T>> : std::true_type {
};
template <class T, std::size_t N> struct is_plain<T[N]> : is_plain<T> {
};
template <class T, std::size_t N> struct is_plain<std::array<T, N>> : is_plain<T> {
};
/* A view is trivially copyable, but its bytes are an address. */
#ifdef __cpp_lib_string_view
template <class T, class R> struct is_plain<std::basic_string_view<T, R>> : std::false_type {
};
#endif
#ifdef __cpp_lib_span
template <class T, std::size_t N> struct is_plain<std::span<T, N>> : std::false_type {
};
#endif

/* A resizable container of adjacent plain values. */
template <class T> struct is_block : std::false_type {
};
template <class T, class A> struct is_block<std::vector<T, A>> : is_plain<T> {
};
template <class A> struct is_block<std::vector<bool, A>> : std::false_type {
};
template <class T, class R, class A> struct is_block<std::basic_string<T, R, A>> : std::true_type {
};

/* Another container, which is rebuilt by inserting its values. */
template <class T, class = void> struct is_container : std::false_type {
};
template <class T>
struct is_container<T, decltype(std::declval<T &>().clear(),
                                (void)std::declval<T &>().insert(std::declval<T &>().end(),
                                                                 std::declval<typename T::value_type>()))>
    : std::integral_constant<bool, !is_block<T>::value && !is_plain<T>::value> {
};

template <class T> struct assignable {
    using type = T;
};
template <class K, class V> struct assignable<std::pair<const K, V>> {
    using type = std::pair<K, V>;
};

template <class T, class = void>
struct is_serializable : std::integral_constant<bool, is_plain<T>::value || is_block<T>::value> {
};
template <class T>
struct is_serializable<T, typename std::enable_if<is_container<T>::value>::type>
    : is_serializable<typename assignable<typename T::value_type>::type> {
};
template <class K, class V>
struct is_serializable<std::pair<K, V>>
    : std::integral_constant<bool, is_serializable<K>::value && is_serializable<V>::value> {
};

/* Appends the dimensions of one T to a shape, and returns the type of their numbers. What is no
 * number of cairn_type is stored as its bytes. */
template <class T> struct element {
    static cairn_type describe(std::vector<std::uint64_t> &shape)
    {
        if (std::is_floating_point<T>::value && sizeof(T) <= 8) {
            return sizeof(T) == 4 ? CAIRN_F32 : CAIRN_F64;
        }
        if (std::is_integral<T>::value && sizeof(T) == 4) {
            return std::is_signed<T>::value ? CAIRN_I32 : CAIRN_U32;
        }
        if (std::is_integral<T>::value && sizeof(T) == 8) {
            return std::is_signed<T>::value ? CAIRN_I64 : CAIRN_U64;
        }
        if (sizeof(T) > 1) {
            shape.push_back(sizeof(T));
        }
        return CAIRN_U8;
    }
};
template <class T, std::size_t N> struct element<T[N]> {
    static cairn_type describe(std::vector<std::uint64_t> &shape)
    {
        shape.push_back(N);
        return element<T>::describe(shape);
    }
};
template <class T, std::size_t N> struct element<std::array<T, N>> : element<T[N]> {
};
template <class T> struct element<std::complex<T>> : element<T[2]> {
};

} // namespace detail

/* What a save callback writes to: plain values, strings, and containers and pairs of these. */
class writer
{
  public:
    explicit writer(cairn_sink *sink) : sink_(sink)
    {
    }

    void write_bytes(const void *data, std::size_t bytes)
    {
        const cairn_status status = cairn_sink_write(sink_, data, bytes);

        if (status != CAIRN_OK) {
            throw error(status, cairn_status_text(status));
        }
    }

    template <class T, detail::only_if<detail::is_plain<T>::value> = 0> void write(const T &value)
    {
        write_bytes(&value, sizeof value);
    }

    template <class T, detail::only_if<detail::is_block<T>::value> = 0> void write(const T &values)
    {
        write(static_cast<std::uint64_t>(values.size()));
        write_bytes(values.data(), values.size() * sizeof(typename T::value_type));
    }

    template <class T, detail::only_if<detail::is_container<T>::value> = 0> void write(const T &values)
    {
        write(static_cast<std::uint64_t>(values.size()));
        for (const auto &value : values) {
            write(static_cast<const typename T::value_type &>(value));
        }
    }

    template <class K, class V> void write(const std::pair<K, V> &pair)
    {
        write(pair.first);
        write(pair.second);
    }

  private:
    cairn_sink *sink_;
};

/* What a load callback reads from, in the order of writing. A container's contents are replaced. */
class reader
{
  public:
    reader(const void *data, std::size_t bytes, std::uint32_t old_rank, std::uint32_t old_count)
        : cursor_{data, bytes}, old_rank_(old_rank), old_count_(old_count)
    {
    }

    /* The rank that saved the data, and the size of its job. */
    int old_rank() const noexcept
    {
        return static_cast<int>(old_rank_);
    }
    int old_count() const noexcept
    {
        return static_cast<int>(old_count_);
    }
    std::size_t bytes_left() const noexcept
    {
        return cursor_.bytes;
    }

    void read_bytes(void *data, std::size_t bytes)
    {
        require(cairn_cursor_read(&cursor_, data, bytes) == CAIRN_OK);
    }

    template <class T, detail::only_if<detail::is_plain<T>::value> = 0> void read(T &value)
    {
        read_bytes(&value, sizeof value);
    }

    template <class T, detail::only_if<detail::is_block<T>::value> = 0> void read(T &values)
    {
        values.resize(read_count(sizeof(typename T::value_type)));
        if (!values.empty()) {
            read_bytes(&values[0], values.size() * sizeof(typename T::value_type));
        }
    }

    template <class T, detail::only_if<detail::is_container<T>::value> = 0> void read(T &values)
    {
        values.clear();
        for (std::size_t left = read_count(1); left > 0; left--) {
            values.insert(values.end(), read<typename detail::assignable<typename T::value_type>::type>());
        }
    }

    template <class K, class V> void read(std::pair<K, V> &pair)
    {
        read(pair.first);
        read(pair.second);
    }

    template <class T> T read()
    {
        T value{};

        read(value);
        return value;
    }

  private:
    static void require(bool enough)
    {
        if (!enough) {
            throw error(CAIRN_E_MISMATCH, "the load callback reads more than was saved");
        }
    }

    std::size_t read_count(std::size_t least_bytes_each)
    {
        const std::uint64_t count = read<std::uint64_t>();

        require(count <= cursor_.bytes / least_bytes_each);
        return static_cast<std::size_t>(count);
    }

    cairn_cursor cursor_;
    std::uint32_t old_rank_, old_count_;
};

} // namespace cairn

#endif
