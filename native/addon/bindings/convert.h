// Converts scalars and containers between JavaScript and C++. generated.cc adds the structs and enums.
#pragma once

#include <unordered_map>
#include <utility>

#include "../addon_values.h"
#include "context.h"

namespace kvasir::js {

template <class T, template <class...> class Template>
inline constexpr bool kIsInstance = false;
template <template <class...> class Template, class... Arguments>
inline constexpr bool kIsInstance<Template<Arguments...>, Template> = true;

template <class T>
T from_js(const Napi::Value& value) {
  if constexpr (std::is_same_v<T, bool>) {
    return value.ToBoolean().Value();
  } else if constexpr (std::is_integral_v<T>) {
    return static_cast<T>(value.ToNumber().Int64Value());
  } else if constexpr (std::is_same_v<T, double>) {
    return value.ToNumber().DoubleValue();
  } else if constexpr (std::is_same_v<T, std::string>) {
    return latin1_bytes(value);
  } else if constexpr (std::is_same_v<T, Utf8>) {
    return {value.ToString().Utf8Value()};
  } else if constexpr (kIsInstance<T, std::optional>) {
    if (value.IsUndefined()) return std::nullopt;
    return from_js<typename T::value_type>(value);
  } else if constexpr (kIsInstance<T, std::vector>) {
    const auto array = value.As<Napi::Array>();
    const uint32_t length = array.Length();
    T items;
    items.reserve(length);
    for (uint32_t i = 0; i < length; i++) items.push_back(from_js<typename T::value_type>(array.Get(i)));
    return items;
  } else if constexpr (kIsInstance<T, std::tuple>) {
    return [&]<uint32_t... kIndex>(std::integer_sequence<uint32_t, kIndex...>) {
      return T{from_js<std::tuple_element_t<kIndex, T>>(value.As<Napi::Array>().Get(kIndex))...};
    }(std::make_integer_sequence<uint32_t, std::tuple_size_v<T>>());
  } else {
    return value.As<T>();
  }
}

template <class T>
Napi::Value to_js(Napi::Env env, const T& value) {
  if constexpr (std::is_same_v<T, bool>) {
    return Napi::Boolean::New(env, value);
  } else if constexpr (std::is_convertible_v<T, Number>) {
    return Napi::Number::New(env, Number(value).value);
  } else if constexpr (std::is_convertible_v<T, Slice>) {
    return latin1(env, value);
  } else if constexpr (std::is_same_v<T, std::monostate>) {
    return env.Null();
  } else if constexpr (kIsInstance<T, std::optional>) {
    return value ? to_js(env, *value) : env.Undefined();
  } else if constexpr (kIsInstance<T, std::variant>) {
    return std::visit([env](const auto& alternative) { return to_js(env, alternative); }, value);
  } else if constexpr (kIsInstance<T, std::vector>) {
    Napi::Array array = Napi::Array::New(env, value.size());
    for (size_t i = 0; i < value.size(); i++) array.Set(static_cast<uint32_t>(i), to_js(env, value[i]));
    return array;
  } else if constexpr (kIsInstance<T, std::tuple>) {
    Napi::Array array = Napi::Array::New(env, std::tuple_size_v<T>);
    uint32_t next = 0;
    std::apply([&](const auto&... items) { (array.Set(next++, to_js(env, items)), ...); }, value);
    return array;
  } else {
    return value;
  }
}

// Not inlined, because there are hundreds of call sites and none is hot.
template <class T>
[[gnu::noinline]] T get_property(const Napi::Value& object, const char* name) {
  return from_js<T>(object.As<Napi::Object>().Get(name));
}

template <class T>
[[gnu::noinline]] napi_value field_to_js(Napi::Env env, const T& value) {
  return to_js(env, value);
}

// Builds an object by calling `factory`, a string literal with the source of a function that takes the fields
// in order. That is many times faster than setting each property through N-API.
inline Napi::Value make_object(Napi::Env env, const char* factory, std::initializer_list<napi_value> fields) {
  using Factories = std::unordered_map<const char*, Napi::FunctionReference>;
  if (env.GetInstanceData<Factories>() == nullptr) env.SetInstanceData(new Factories);
  Napi::FunctionReference& compiled = (*env.GetInstanceData<Factories>())[factory];
  if (compiled.IsEmpty()) compiled = Napi::Persistent(env.RunScript(factory).As<Napi::Function>());
  return compiled.Value().Call(fields);
}

template <class Context, class Binding, class Result, class... Parameters>
[[gnu::noinline]] Napi::Value convert_and_call(const Context& context, const Napi::CallbackInfo& info,
                                               Result (Binding::*method)(Parameters...)) {
  Binding binding{context};
  const auto call = [&]<size_t... kIndex>(std::index_sequence<kIndex...>) {
    return (binding.*method)(from_js<std::remove_cvref_t<Parameters>>(info[kIndex])...);
  };
  if constexpr (std::is_void_v<Result>) {
    call(std::index_sequence_for<Parameters...>());
    return context.env.Undefined();
  } else {
    return to_js(context.env, call(std::index_sequence_for<Parameters...>()));
  }
}

template <auto kMethod, class Context>
Napi::Value invoke_method(const Context& context, const Napi::CallbackInfo& info) {
  return convert_and_call(context, info, kMethod);
}

}  // namespace kvasir::js
