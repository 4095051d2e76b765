export * from '../base/info-text.js';
