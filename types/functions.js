// `kvasir/functions` has only types. This file lets `import` and `require` of it resolve.
