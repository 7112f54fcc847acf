npx vite build
node backend.mjs
